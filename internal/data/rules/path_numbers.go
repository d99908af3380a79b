package rules

import (
	"context"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"convoy/internal/data/labels"
	"convoy/internal/data/sheet"
	"convoy/internal/data/tree"
	"convoy/internal/job/reading"
	"convoy/internal/lists"
	"convoy/internal/notice"
)

// This file offers the flags of path_targets.go when the numbers in paths look like measurements.

// offeredTarget is the name of the target in an offer. The user may choose any other.
const offeredTarget = "value"

// asTarget returns the flags that read the labels of r as a target.
func (v *inventory) asTarget(r reading.Reading) reading.Reading {
	if v.o.Table.TargetColumn == "" {
		r.TargetColumn = offeredTarget
	}
	return r
}

// suspectMeasuredPaths looks for classes from folders or file names that are many numbers, such as ages. If
// they count up from 0 or 1, as the classes of many published sets do, it only adds a note to s.
func (e *evidence) suspectMeasuredPaths(ctx context.Context, s *listing) *reading.Ambiguity {
	if len(s.tables) > 0 || e.o.AsksForFolders() || e.o.Evaluates() || !labels.AreManyNumbers(s.Classes) {
		return nil
	}
	source, numbers, classes := "the file names have", e.asTarget(reading.Reading{}), assume(foldersAreClasses)
	if e.byClassFolders(s) {
		source, numbers = "the folder names are", numbers.With(foldersAreClasses.Add)
	}
	finding := labels.MayBeMeasurements(source, len(s.Classes))
	if !labels.HaveGaps(s.Classes) {
		if e.works(ctx, numbers) {
			s.Notes.Add(notice.Notef(labels.NumbersAsClasses, "%s", finding).Advise("to predict the numbers, add `%s`", numbers))
		}
		return nil
	}
	classes.Meaning = "each number is a class"
	return &reading.Ambiguity{Question: finding, Choices: []reading.Choice{{Meaning: "the numbers are to be predicted", Add: numbers}, classes}}
}

// decimalPatterns find a number such as 3.7 in a file name: at its start, after an underscore, or anywhere.
var decimalPatterns = []string{`(?:^|/)(-?[\d.]*\d)[^/]*$`, `_(-?[\d.]*\d)[^/]*$`, `(\d+\.\d+)[^/]*$`, `(-?\d+\.\d+)[^/]*$`}

// nameOffers returns the offers for labels in the file names, each with an example. found has the patterns that
// find classes. Those that cut a number are replaced by one that finds it whole. Many numbers are offered
// as a target first.
func (e *evidence) nameOffers(found []string) (offers []reading.Choice) {
	names := lists.Map(e.sampleNames(nil), func(image string) string { return path.Base(tree.Slashed(image)) })
	whole := lists.Where(found, func(pattern string) bool { return !cutsNumbers(pattern, names) })
	if len(whole) < len(found) || len(found) == 0 {
		if pattern := lists.Find(decimalPatterns, func(pattern string) bool { return findsDecimals(pattern, names) }); pattern != "" {
			whole = append(whole, reading.SimplestPattern(pattern, e.slashedPaths()))
		}
	}
	for _, pattern := range whole {
		parts, example := partsOf(pattern, names)
		if asked := e.o.Table.TargetColumn != "" && slices.ContainsFunc(parts, isNumeral); asked || labels.AreManyNumbers(parts) {
			offers = append(offers, reading.Choice{Meaning: "the file names have a number to predict, such as " + example, Add: e.asTarget(labelsBy(pattern))})
		}
		if e.o.Table.TargetColumn == "" {
			offers = append(offers, reading.Choice{Meaning: "the labels are in the file names, such as " + example, Add: labelsBy(pattern)})
		}
	}
	return offers
}

// partsOf returns the different parts that a pattern finds in names, and an example such as "A in A14.jpg".
func partsOf(pattern string, names []string) (parts []string, example string) {
	find, _ := reading.Pattern("", pattern) // the pattern is valid
	for _, name := range slices.Backward(names) {
		if part := find(name); part != "" {
			parts, example = append(parts, part), fmt.Sprintf("%.40s in %.80s", part, name)
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(parts))), example
}

// findsDecimals reports whether a pattern finds a whole number in nearly all names, and most of these have decimals.
func findsDecimals(pattern string, names []string) bool {
	find, _ := reading.Pattern("", pattern) // the pattern is valid
	numbers := lists.Where(lists.Map(names, find), sheet.IsNumber)
	var fractions []string
	for _, number := range numbers {
		if _, fraction, has := strings.Cut(number, "."); has {
			fractions = append(fractions, fraction)
		}
	}
	return nearlyAll(len(numbers), len(names)) && most(len(fractions), len(numbers)) && !areCounters(fractions) && !cutsNumbers(pattern, names)
}

var (
	leadingFraction = regexp.MustCompile(`^\.(\d+)`)
	trailingInteger = regexp.MustCompile(`\d\.$`)
)

// cutsNumbers reports whether a pattern finds only a piece of the numbers in names: 3 or 7 of 3.7, or 3.7 of -3.7.
func cutsNumbers(pattern string, names []string) bool {
	re := regexp.MustCompile(pattern)
	var fractions []string // of the numbers that are cut at their point
	matches, afterMinus := 0, 0
	for _, name := range names {
		at := re.FindStringSubmatchIndex(name)
		if at == nil {
			continue
		}
		before, part, after := name[:at[2]], name[at[2]:at[3]], name[at[3]:]
		matches++
		if fraction := leadingFraction.FindStringSubmatch(after); fraction != nil && sheet.IsNumber(part) {
			fractions = append(fractions, fraction[1])
		} else if trailingInteger.MatchString(before) && sheet.IsNumber(part) {
			fractions = append(fractions, part)
		}
		if strings.HasSuffix(before, "-") && sheet.IsNumber(part) {
			afterMinus++
		}
	}
	losesSigns := 0 < afterMinus && afterMinus < matches // a hyphen in all names is a separator
	return losesSigns || !minor(len(fractions), matches) && !areCounters(fractions)
}

// areCounters reports whether the digits after a point count images, as in 3.9.jpg and 3.10.jpg. Fractions either
// have one width, or lack trailing zeros.
func areCounters(fractions []string) bool {
	widthsDiffer := slices.ContainsFunc(fractions, func(f string) bool { return len(f) != len(fractions[0]) })
	return widthsDiffer && slices.ContainsFunc(fractions, func(f string) bool { return len(f) > 1 && strings.HasSuffix(f, "0") })
}
