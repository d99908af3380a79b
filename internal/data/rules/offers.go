package rules

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"slices"
	"strings"

	"convoy/internal/data/dataset"
	"convoy/internal/job/reading"
	"convoy/internal/lists"
	"convoy/internal/text"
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
	} else if err := next.o.Given().Check(); err != nil {
		return nil, err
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
		both := reading.Choice{Meaning: c.Meaning + ", and " + answer.Meaning, Add: c.Add.With(answer.Add)}
		if answer.Topic != "" {
			both.Topic, both.Values = "If "+c.Meaning+", "+strings.ToLower(answer.Topic), answer.Values
		}
		return both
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

// trial tries the choices of one question.
type trial struct {
	*inventory
	stops   bool // the choices are those of a stop, not of a warning
	seed    maphash.Seed
	seen    map[uint64]bool // the fingerprints of the sets
	tried   map[reading.Reading]bool
	classes string // of the last set

	kept    []reading.Choice
	failure error    // the first
	first   *listing // the first set that a table labels, or nil
	flags   reading.Reading

	columns bool // a choice has been replaced by the columns that it leads to
}

// screen is the number of lines up to which the answers to further questions are shown.
const screen = 14

// working tries choices. It keeps those that give different sets, and says what they give. read is the set
// without them, or nil.
func (v *inventory) working(ctx context.Context, choices []reading.Choice, read *listing) *trial {
	t := &trial{inventory: v, stops: read == nil, seed: maphash.MakeSeed(), seen: map[uint64]bool{}, tried: map[reading.Reading]bool{}}
	if read != nil {
		t.seen[read.fingerprint(t.seed)], t.classes = true, read.namedClasses()
	}
	for _, c := range choices {
		t.add(ctx, c, 0)
	}
	return t
}

// add tries a choice that has answered some further questions. A choice that leads to another question is
// replaced by the answers if they fit, so that the next command trains.
func (t *trial) add(ctx context.Context, c reading.Choice, answered int) {
	if t.tried[c.Add] {
		return
	}
	t.tried[c.Add] = true
	if c.Topic != "" && t.isSpent() {
		t.kept = append(t.kept, c)
		return
	}
	s, err := t.attempt(ctx, &c.Add)
	next := answers(c, err)
	asksColumn := len(next) > 0 && c.Topic == "" && next[0].Topic != ""
	fits := len(reading.Lines(slices.Concat(t.kept, next), false)) <= screen
	switch {
	case len(next) > 0 && c.Topic != "" && t.stops:
		if c.Then = t.further(ctx, c.Add, err); c.Then != nil {
			t.kept = append(t.kept, c)
		}
	case len(next) > 0 && answered < 2 && (fits || asksColumn && !t.columns):
		t.columns = t.columns || asksColumn
		for _, answer := range next {
			t.add(ctx, answer, answered+1)
		}
	case slices.ContainsFunc(next, func(answer reading.Choice) bool { return t.works(ctx, answer.Add) }):
		t.kept = append(t.kept, c)
	case err != nil:
		t.failure = cmp.Or(t.failure, err)
	case !t.seen[s.fingerprint(t.seed)]:
		t.keep(ctx, c, s)
	}
}

// attempt is try, but adds --skip-broken to the flags if a table only lacks some images.
func (t *trial) attempt(ctx context.Context, flags *reading.Reading) (*listing, error) {
	s, err := t.try(ctx, *flags)
	if missing, is := errors.AsType[missingImages](err); is && missing.few && (t.stops || t.o.Given().With(*flags).FileColumn != "") {
		flags.SkipBroken = true
		return t.try(ctx, *flags)
	}
	return s, err
}

// further returns the answers that work to the question that some flags have led to.
func (t *trial) further(ctx context.Context, flags reading.Reading, question error) (then []reading.Choice) {
	ambiguity, _ := errors.AsType[*reading.Ambiguity](question)
	for _, answer := range ambiguity.Choices[:min(len(ambiguity.Choices), mostChoices)] {
		both := flags.With(answer.Add)
		t.tried[both] = true
		if s, err := t.attempt(ctx, &both); err == nil {
			t.remember(s, both)
		} else if !reading.IsAmbiguity(err) || !t.works(ctx, both.With(reading.Reading{SkipBroken: true})) {
			t.failure = cmp.Or(t.failure, err)
			continue
		}
		answer.Add.SkipBroken, answer.Meaning = both.SkipBroken, cmp.Or(answer.Values, answer.Meaning)
		then = append(then, answer)
	}
	return then
}

// isSpent reports whether a large table has been read so often that its last columns are offered untried.
func (t *trial) isSpent() bool {
	const fewestTries, mostImages = 16, 400_000
	all := cmp.Or(t.wider, t.cache).all
	return t.first != nil && len(t.tried) > fewestTries && len(t.tried)*max(len(t.first.Files), all.Total) > mostImages
}

func (t *trial) remember(s *listing, flags reading.Reading) {
	if t.first == nil && len(s.tables) > 0 {
		t.first, t.flags = s, flags
	}
}

func (t *trial) keep(ctx context.Context, c reading.Choice, s *listing) {
	t.remember(s, c.Add)
	named := s.namedClasses()
	gives := s.sizes() + text.If(named != t.classes, " of "+named)
	if len(s.tables) > 0 && s.tables[0].keyed != nil { // other joins give the same classes
		counts, objections := s.classCounts(), s.objections(ctx)
		gives = s.sizes() + "; " + counts + objections
		if c.Topic != "" && (objections != "" || !s.tables[0].placed) {
			c.Values = counts + objections
		}
	}
	c.Meaning += " (" + gives + ")"
	t.seen[s.fingerprint(t.seed)], t.kept, t.classes = true, append(t.kept, c), named
}

// checkStop returns a question with the choices that work.
func (v *inventory) checkStop(ctx context.Context, question string, choices []reading.Choice) error {
	t := v.working(ctx, choices, nil)
	if len(t.kept) == 0 {
		return fmt.Errorf("%s; with %s: %s", question, choices[0].Add, t.failure.Error())
	}
	return &reading.Ambiguity{Question: question, Choices: t.kept, Also: t.otherQuestions(ctx)}
}

// fingerprint is equal for listings that give their files the same labels and splits.
func (s *listing) fingerprint(seed maphash.Seed) (sum uint64) {
	labels := s.view()
	if len(s.spools) > 0 { // the names of these images do not say which column has them
		sum = uint64(s.tables[0].Files.Number)
	}
	sum += uint64(len(s.Targets.Names)) // the class 15 is not the number 15
	for _, f := range s.Files {
		sum += maphash.Comparable(seed, [3]string{f.Path, labels[f.Path], f.Split})
	}
	return sum
}

func (s *listing) namedClasses() string {
	return few(lists.Map(slices.Concat(s.Classes, s.Targets.Names), func(name string) string { return fmt.Sprintf("%.30s", name) }))
}

// classCounts names the classes with the numbers of their images, or else the numeric targets.
func (s *listing) classCounts() string {
	counts := make([]int, len(s.Classes))
	for _, f := range s.Files {
		for _, class := range s.Targets.ClassesOf(f.Label) {
			counts[class]++
		}
	}
	var all []string
	for class, n := range counts {
		all = append(all, fmt.Sprintf("%.30s: %d", s.Classes[class], n))
	}
	return cmp.Or(few(all), s.namedClasses())
}

// sizes counts the images of each split.
func (s *listing) sizes() string {
	if s.InSplit(dataset.Train) == len(s.Files) {
		return fmt.Sprintf("%d images", len(s.Files))
	}
	splits := lists.Where(dataset.Splits, func(split string) bool { return s.InSplit(split) > 0 })
	return strings.Join(lists.Map(splits, func(split string) string { return fmt.Sprintf("%d %s", s.InSplit(split), split) }), ", ") + " images"
}
