package rules

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"slices"
	"strings"

	"convoy/data/internal/dataset"
	"convoy/internal/jobs/reading"
	"convoy/internal/lists"
)

// The rules offer flags freely. Here each offer is tried on the same files, so that those which fail
// or repeat another never reach the user.

// mostQuestions is the number of further questions behind which an offer must give a set.
const mostQuestions = 3

// try returns what the files give with more flags. It returns neither a listing nor an error if that
// takes further answers.
func (v *inventory) try(ctx context.Context, add reading.Reading, questions int) (*listing, error) {
	next, t := v.with(add), v.at.Tree
	if next.o.Given() == v.o.Given() {
		return nil, fmt.Errorf("%s is given already", add)
	}
	excluded := t.Excluded
	defer func() { t.Excluded = excluded }()
	if err := t.Exclude(v.at.Path, next.o.Layout.Exclude); err != nil {
		return nil, err
	}
	s, err := next.find(ctx)
	if err == nil {
		return s, s.Check(s.forDecoding(next.o).Options)
	}
	works := func(c reading.Choice) bool { _, err := next.try(ctx, c.Add, questions-1); return err == nil }
	if doubt, is := errors.AsType[*reading.Doubt](err); is && questions > 0 && slices.ContainsFunc(doubt.Choices, works) {
		return nil, nil
	}
	return nil, err
}

// works reports whether more flags give a set, if need be after further answers.
func (v *inventory) works(ctx context.Context, add reading.Reading) bool {
	_, err := v.try(ctx, add, mostQuestions)
	return err == nil
}

// working returns the choices that give different sets, each with what it gives, and the first
// failure. read is the set without them, or nil.
func (v *inventory) working(ctx context.Context, choices []reading.Choice, read *listing) (kept []reading.Choice, failure error) {
	seed, seen, classes := maphash.MakeSeed(), map[uint64]bool{}, ""
	if read != nil {
		seen[read.fingerprint(seed)], classes = true, read.namedClasses()
	}
	for _, c := range choices {
		if slices.ContainsFunc(kept, func(k reading.Choice) bool { return k.Add == c.Add }) {
			continue
		}
		switch s, err := v.try(ctx, c.Add, mostQuestions); {
		case err != nil:
			failure = cmp.Or(failure, err)
		case s == nil:
			kept = append(kept, c)
		case !seen[s.fingerprint(seed)]:
			seen[s.fingerprint(seed)] = true
			c.Meaning += " (" + s.sizes()
			if named := s.namedClasses(); named != classes {
				c.Meaning, classes = c.Meaning+" of "+named, named
			}
			c.Meaning += ")"
			kept = append(kept, c)
		}
	}
	return kept, failure
}

// checkStop keeps the offers of a stop that work. err is the doubt, or wraps it.
func (v *inventory) checkStop(ctx context.Context, doubt *reading.Doubt, err error) error {
	place := strings.TrimSuffix(err.Error(), doubt.Error())
	kept, failure := v.working(ctx, doubt.Choices, nil)
	if len(kept) == 0 {
		return fmt.Errorf("%s%s; with %s: %s", place, doubt.Question, doubt.Choices[0].Add, failure.Error())
	}
	return &reading.Doubt{Question: place + doubt.Question, Choices: kept}
}

// fingerprint is equal for listings that give their files the same labels and splits.
func (s *listing) fingerprint(seed maphash.Seed) (sum uint64) {
	labels := s.view()
	if len(s.spools) > 0 { // the names of these images do not say which column has them
		sum = uint64(s.tables[0].Files.Number)
	}
	for _, f := range s.Files {
		sum += maphash.Comparable(seed, [3]string{f.Path, labels[f.Path], f.Split})
	}
	return sum
}

func (s *listing) namedClasses() string {
	return few(lists.Map(s.Classes, func(name string) string { return fmt.Sprintf("%.30s", name) }))
}

// sizes counts the images of each split.
func (s *listing) sizes() string {
	if s.InSplit(dataset.Train) == len(s.Files) {
		return fmt.Sprintf("%d images", len(s.Files))
	}
	splits := lists.Where(dataset.Splits, func(split string) bool { return s.InSplit(split) > 0 })
	return strings.Join(lists.Map(splits, func(split string) string { return fmt.Sprintf("%d %s", s.InSplit(split), split) }), ", ") + " images"
}
