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
	"convoy/internal/lists"
	"convoy/internal/text"
	"convoy/job/reading"
)

// The rules offer flags freely. Here each offer is tried on the same files, so that those which fail
// or repeat another never reach the user.

// mostQuestions is the number of further questions behind which an offer must give a set.
const mostQuestions = 3

// try returns what the files give with more flags.
func (v *inventory) try(ctx context.Context, add reading.Reading) (*listing, error) {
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
	if err != nil {
		return nil, err
	}
	return s, s.Check(s.forDecoding(next.o).Options)
}

// answers returns c with each answer to the question that it has led to, if it has.
func answers(c reading.Choice, err error) []reading.Choice {
	ambiguity, is := errors.AsType[*reading.Ambiguity](err)
	if !is {
		return nil
	}
	fresh := lists.Where(ambiguity.Choices, func(answer reading.Choice) bool { return c.Add.With(answer.Add) != c.Add })
	return lists.Map(fresh, func(answer reading.Choice) reading.Choice {
		return reading.Choice{Meaning: c.Meaning + ", and " + answer.Meaning, Add: c.Add.With(answer.Add)}
	})
}

// works reports whether more flags give a set, if need be after further answers.
func (v *inventory) works(ctx context.Context, add reading.Reading) bool {
	var works func(c reading.Choice, questions int) bool
	works = func(c reading.Choice, questions int) bool {
		_, err := v.try(ctx, c.Add)
		return err == nil || questions > 0 && slices.ContainsFunc(answers(c, err), func(next reading.Choice) bool { return works(next, questions-1) })
	}
	return works(reading.Choice{Add: add}, mostQuestions)
}

// working returns the choices that give different sets, each with what it gives, and the first
// failure. A choice that leads to a short question is replaced by its answers. read is the set without
// them, or nil.
func (v *inventory) working(ctx context.Context, choices []reading.Choice, read *listing) (kept []reading.Choice, failure error) {
	const short = 3
	seed, seen, tried, classes := maphash.MakeSeed(), map[uint64]bool{}, map[reading.Reading]bool{}, ""
	if read != nil {
		seen[read.fingerprint(seed)], classes = true, read.namedClasses()
	}
	var add func(c reading.Choice, answered bool)
	add = func(c reading.Choice, answered bool) {
		if tried[c.Add] {
			return
		}
		tried[c.Add] = true
		s, err := v.try(ctx, c.Add)
		switch next := answers(c, err); {
		case len(next) > 0 && len(next) <= short && !answered:
			for _, answer := range next {
				add(answer, true)
			}
		case slices.ContainsFunc(next, func(answer reading.Choice) bool { return v.works(ctx, answer.Add) }):
			kept = append(kept, c)
		case err != nil:
			failure = cmp.Or(failure, err)
		case !seen[s.fingerprint(seed)]:
			seen[s.fingerprint(seed)] = true
			named := s.namedClasses()
			c.Meaning += " (" + s.sizes() + text.If(named != classes, " of "+named) + ")"
			kept, classes = append(kept, c), named
		}
	}
	for _, c := range choices {
		add(c, false)
	}
	return kept, failure
}

// checkStop keeps the offers of a stop that work. err is the ambiguity, or wraps it.
func (v *inventory) checkStop(ctx context.Context, ambiguity *reading.Ambiguity, err error) error {
	place := strings.TrimSuffix(err.Error(), ambiguity.Error())
	kept, failure := v.working(ctx, slices.Concat(ambiguity.Choices, v.namesakeChoices(ctx)), nil)
	if len(kept) == 0 {
		return fmt.Errorf("%s%s; with %s: %s", place, ambiguity.Question, ambiguity.Choices[0].Add, failure.Error())
	}
	return &reading.Ambiguity{Question: place + ambiguity.Question, Choices: kept}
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
