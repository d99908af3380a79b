package split

import (
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"convoy/internal/data/dataset"
)

// Images with one reading in their names, such as 3.7_a.jpg and 3.7_b.jpg, share a part of their paths and a label,
// as the images of a patient do. This file tells them apart by comparing that part with the label.

// numbersOf returns a function for the numbers that the label of a row stands for: its targets, or those of its
// classes whose names are numbers. The rows are those of AllFiles.
func numbersOf(set dataset.Set) func(row int) []float64 {
	labels := slices.Concat(set.Train.Labels, set.Val.Labels, set.Test.Labels)
	return func(row int) []float64 {
		value := set.Targets.Value(int(labels[row]))
		numbers := slices.Clip(value.Numbers)
		for _, class := range value.Classes {
			if int(class) >= len(set.ClassNames) {
				continue
			}
			if number, err := strconv.ParseFloat(set.ClassNames[class], 64); err == nil {
				numbers = append(numbers, number)
			}
		}
		return numbers
	}
}

// repeatsLabels reports whether the parts that c takes look like groups only because they contain the label. That
// is so if nothing else in them differs. It is also so if the remainder is shared by several labels, as meter2 is in
// 3.7_meter2, unless the names count within each part or extend one another.
func (p paths) repeatsLabels(c cut, s *parts) bool {
	const minUses = 3 // a patient may have two visits with different values
	seen, remainders, uses := make([]bool, len(s.sizes)), map[int32]string{}, map[string]int{}
	for row, g := range s.group {
		if g < 0 || seen[g] {
			continue
		}
		seen[g] = true
		start, end := c.find(p.files[row])
		if remainder, found := withoutNumber(p.files[row], start, end, p.numbers(row)); found {
			remainders[g] = remainder
			uses[remainder]++
		}
	}
	switch {
	case 10*len(remainders) < 9*len(s.sizes):
		return false
	case len(uses) == 1:
		return true
	}
	common := 0 // the groups of several rows whose remainder other groups have too
	for g, remainder := range remainders {
		if s.sizes[g] > 1 && uses[remainder] >= minUses {
			common++
		}
	}
	return 2*common > s.shared && !s.recurring() && !s.copies()
}

var decimalNumber = regexp.MustCompile(`[0-9]+(?:[.,][0-9]+)?`)

// withoutNumber returns file[start:end] without the first numeral that writes one of the numbers. The numeral may
// reach beyond that part, since a cut may take only the 3 of 3.7. Signs are ignored, because a hyphen may be a separator.
func withoutNumber(file string, start, end int, numbers []float64) (remainder string, found bool) {
	for _, at := range slices.Concat(decimalNumber.FindAllStringIndex(file, -1), number.FindAllStringIndex(file, -1)) {
		inPart := at[0] < end && at[1] > start
		if inPart && slices.ContainsFunc(numbers, func(v float64) bool { return writes(file[at[0]:at[1]], math.Abs(v)) }) {
			return strings.TrimSuffix(file[start:max(start, at[0])], "-") + file[min(end, at[1]):end], true
		}
	}
	return "", false
}

// writes reports whether a numeral is v, rounded to the numeral's decimals.
func writes(numeral string, v float64) bool {
	numeral = strings.Replace(numeral, ",", ".", 1)
	_, fraction, _ := strings.Cut(numeral, ".")
	written, _ := strconv.ParseFloat(numeral, 64) // it has only digits and a point
	return strconv.FormatFloat(written, 'f', len(fraction), 64) == strconv.FormatFloat(v, 'f', len(fraction), 64)
}
