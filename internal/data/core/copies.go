package core

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"convoy/internal/data/check"
	"convoy/internal/data/dataset"
	"convoy/internal/data/resize"
	"convoy/internal/data/similar"
	"convoy/internal/data/split"
	"convoy/internal/notice"
	"convoy/internal/text"
	"convoy/job"
)

// The images of a set are compared once, before any split is drawn. The result stays with each example when the
// set is divided again, so a validation split that is added later equals one that was drawn at once.

// findCopies fills in the Copies of all examples of a set that has just been read.
func findCopies(ctx context.Context, files *dataset.Set, p Progress) error {
	advance := begin(p, StageCopies, 2*files.Counts().All())
	prints, err := split.Prints(ctx, *files, "prepare them on another machine, or add "+split.IgnoreCopies, advance)
	if err != nil {
		return err
	}
	found, err := split.Compare(ctx, *files, prints, advance)
	if err != nil {
		return err
	}
	copies := split.CopiesOf(found, files.Counts(), slices.Concat(files.Train.Labels, files.Val.Labels, files.Test.Labels), files.Targets.Exclusive())
	files.Train.Copies, files.Val.Copies, files.Test.Copies = copies[Train], copies[Val], copies[Test]
	files.Notes = slices.Concat(files.Notes, undecidedNotes(found))
	return nil
}

// undecidedNotes says so if the search could not decide on at least 1 % of the images.
func undecidedNotes(found similar.Groups) notice.List {
	if found.Undecided == 0 || 100*found.Undecided < len(found.Near) {
		return nil
	}
	return notice.List{notice.Notef("too_plain", "%d of %d images are too plain to tell whether they are copies of others that look the same, and count as independent", found.Undecided, len(found.Near)).
		Advise("if their names show the copies, --group-pattern keeps them in one split")}
}

// copiesIn returns the Copies of each split, or nil unless all examples have them.
func copiesIn(files dataset.Set) map[string][]dataset.Copy {
	copies := map[string][]dataset.Copy{}
	for _, name := range dataset.Splits {
		if copies[name] = files.Split(name).Copies; len(copies[name]) != files.Split(name).Len() {
			return nil
		}
	}
	return copies
}

// allCopies returns the Copies of all labelled examples, or nil if the images have not been compared.
func (s *Set) allCopies() []dataset.Copy {
	return slices.Concat(s.copies[Train], s.copies[Val], s.copies[Test])
}

// compare compares the labelled images of a stored set, unless that has been done.
func (s *Set) compare(ctx context.Context, p Progress) error {
	if !s.lacksCopies() {
		return nil
	}
	counts := s.Manifest.withoutUnlabelled().counts()
	found, labels, err := s.findCopies(ctx, counts, p)
	if err == nil {
		s.copies = split.CopiesOf(found, counts, labels, dataset.Targets{Table: s.Manifest.table()}.Exclusive())
		Tell(s, undecidedNotes(found)...)
	}
	return err
}

// lacksCopies reports whether the images are yet to be compared. The built-in digits are generated independently of
// each other, and the test images of Manifest.TrainAll are training images by design.
func (s *Set) lacksCopies() bool {
	return s.copies == nil && !s.Manifest.Builtin() && !s.Manifest.TrainAll
}

// findCopies compares the labelled images of the splits that are not empty in counts. It also returns their labels.
func (s *Set) findCopies(ctx context.Context, counts dataset.Counts, p Progress) (found similar.Groups, labels []int32, err error) {
	prints, labels, advance := make([]similar.Print, counts.All()), make([]int32, counts.All()), begin(p, StageCopies, 2*counts.All())
	for _, name := range dataset.Splits {
		start := counts.Start(name)
		err := Labelled(s).eachImage(ctx, name, counts.Len(name), advance, func(i int, image resize.Planes, label int) error {
			prints[start+i], labels[start+i] = similar.PrintOf(image), int32(label)
			return nil
		})
		if err != nil {
			return found, nil, err
		}
	}
	found, err = similar.Find(ctx, prints, labels, func(at int) (resize.Planes, error) {
		var p Photo
		name, i := counts.Locate(at)
		ReadImage(s, s.Split(name), i, &p)
		return p.planes(s.Manifest.Channels), s.Err()
	}, advance)
	return found, labels, err
}

// MaxComparedDownload is the size of the largest imported set that is downloaded to look at its examples.
const MaxComparedDownload = 64 << 20

// maxComparedExamples bounds the memory for comparing a stored set that would otherwise need little.
const maxComparedExamples = 2_000_000

// isCheapToCompare reports whether each job may compare the images of a stored set. An import has compared them
// already, unless an earlier release has made it.
func (s *Set) isCheapToCompare() bool {
	m, inCluster := s.Manifest, s.life != nil && s.cache == nil
	return !inCluster && m.counts().All() <= maxComparedExamples && m.Bytes() <= MaxResidentBytes && (!s.remote || m.Bytes() <= MaxComparedDownload)
}

// CountNearDuplicates sets Leaks.Near, and adds a note if that is 1 % of a split. A set has such leaks only if its
// options allow them, or if its images form too long a chain. A large set is not searched for this. p may be nil.
func (s *Set) CountNearDuplicates(ctx context.Context, p Progress) error {
	m := s.Manifest.withoutUnlabelled()
	if m.distinct().Test == 0 || s.copies == nil && !s.isCheapToCompare() {
		return nil
	}
	if err := s.compare(ctx, p); err != nil || s.copies == nil {
		return err
	}
	equal, near := map[int32]bool{}, map[int32]bool{}
	for _, c := range slices.Concat(s.copies[Val], s.copies[Test]) {
		near[c.Near] = false
	}
	for _, c := range s.copies[Train] {
		if _, held := near[c.Near]; held {
			equal[c.Equal], near[c.Near] = true, true
		}
	}
	count := func(name string) int {
		return len(indexes(m.Len(name), func(i int) bool { return near[s.copies[name][i].Near] && !equal[s.copies[name][i].Equal] }))
	}
	n := Duplicates{count(Val), count(Test)}
	s.Leaks.Near = n
	if n.Val > 0 && 100*n.Val >= m.Val || 100*n.Test >= m.Test {
		Tell(s, notice.Detailf(noteNearCopies, "the training images include near-duplicates of %s", check.HeldOut(n.Val, n.Test, m.counts())).Advise(check.SeeCheck))
	}
	return nil
}

// gatherEvidence gives a stored set the groups and copies that a set from files gets when it is read, so that
// Divided can find its leaks. draws says that a split will be drawn in any case, which reads all images.
func (s *Set) gatherEvidence(ctx context.Context, o Options, draws bool) error {
	if s.Manifest.Builtin() { // the whole process shares it
		return nil
	}
	s.rules = o.Rules
	if o.Rules.First() || o.Whole {
		return nil
	}
	if !s.separated && len(s.groupings) > 0 {
		files, err := s.allFiles()
		if err != nil {
			return err
		}
		var notes notice.List
		s.groupings, notes = split.Adopt(s.groupings, files)
		Tell(s, notes...)
	}
	if !o.IgnoreDuplicates && (draws || !s.separated && s.isCheapToCompare()) {
		if err := s.compare(ctx, o.Progress); err != nil {
			return err
		}
	}
	s.separated = s.separated || !s.hasLeaks(o)
	return nil
}

// hasLeaks reports whether a validation or test example depends on the training examples by a copy or a given group.
func (s *Set) hasLeaks(o Options) bool {
	files, _ := s.allFiles() // they were read for the groupings
	copies := s.allCopies()
	if o.IgnoreDuplicates {
		copies = nil
	}
	leaks := split.Leaks(s.Manifest.counts(), s.groupings, files, copies)
	return !s.Manifest.TrainAll && slices.ContainsFunc(leaks, func(l split.Leak) bool { return l != 0 })
}

// NoticeLeaksLeftOut names the caution about the images of a set's own splits that no figure counts.
const NoticeLeaksLeftOut = split.NoticeLeaksLeftOut

// ForJob returns a set whose held-out images a job may score. If all its own test images depend on the training, the
// result has none, and a caution says why. It is an error if no independent images could be set aside. The result
// replaces s. p may be nil.
func ForJob(ctx context.Context, s *Set, p Progress) (*Set, error) {
	if s.untestable == nil {
		return s, nil
	}
	leaks, own := errors.AsType[split.OnlyLeaks](s.untestable)
	if !own {
		windowed := s.Manifest.Values.Intensity != job.Intensity{}
		return nil, fmt.Errorf("%s: %w%s", s.Manifest.Title(), s.untestable, text.If(windowed, "; if the intensity window has made the images blank, set another with --intensity"))
	}
	without, err := s.withTests(ctx, nil, dataset.LeakedTest, p)
	if err == nil {
		Tell(without, leaks.Notice)
	}
	return without, err
}

// WithCopies returns g, the groups of s, with each image joined to its copies. With heldOut it compares only the
// validation and test images, if the set has some, and so need not read the others.
func WithCopies(ctx context.Context, s *Set, g Groups, heldOut bool) (Groups, error) {
	if g.hasCopies || !s.lacksCopies() {
		return g.joined(s, split.FirstCopies(s.allCopies())), nil
	}
	counts := s.Manifest.withoutUnlabelled().counts()
	first := split.Unjoined(counts.All())
	if heldOut && counts.Val+counts.Test > 0 {
		counts.Train = 0
	}
	found, _, err := s.findCopies(ctx, counts, nil)
	skipped := len(first) - len(found.Near)
	for at, near := range found.Near {
		first[skipped+at] = int32(skipped) + near
	}
	g.hasCopies = counts.All() == len(first)
	return g.joined(s, first), err
}

// joined returns the groups of s with further ones. first has for each labelled example the first one of those, or
// is empty. It is taken over.
func (g Groups) joined(s *Set, first []int32) Groups {
	if slices.Equal(first, split.Unjoined(len(first))) {
		return g
	}
	split.Connect(first, g.first)
	g.first, g.counts = first, s.Manifest.withoutUnlabelled().counts()
	return g
}
