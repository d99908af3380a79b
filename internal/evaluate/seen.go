package evaluate

import (
	"context"
	"fmt"
	"strings"

	"convoy/data"
	"convoy/internal/data/core"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/text"
)

// A figure counts only images that the model has not seen. Evaluations, comparisons and calibrations all ask
// seenImages.exposure which those are.

// An exposure says what a model has to do with an image. A greater one flatters its answer more.
type exposure int

const (
	unseen  exposure = iota
	related          // the image shares a group, such as a patient or the copies of a photo, with a seen one
	seen             // the image, or a copy of it, has trained the model, a predecessor or a teacher
)

// seenImages knows which images of a set one model has seen.
type seenImages struct {
	set        *data.Set // knows the role of each image in the model's training
	groups     core.Groups
	seenGroups map[int]bool
	// byValidation counts the images of the model's validation split, because they have chosen its epoch, its
	// settings or its thresholds.
	byValidation bool
}

// recognise compares the labelled images of a set, whose groups are given, with all that have led to a model.
// Published weights have seen none that Convoy could know of.
func (e Evaluator) recognise(ctx context.Context, m Model, set *data.Set, groups core.Groups, byValidation bool) (s seenImages, err error) {
	s = seenImages{set: core.Labelled(set), groups: groups, byValidation: byValidation}
	if m.Run == nil {
		return s, nil
	}
	if s.set, err = e.Opener.SeenBy(ctx, m.inItsRun().Run, s.set); err != nil {
		return s, err
	}
	return s, s.findSeenGroups(m.Network)
}

func (s seenImages) exposure(at scoring.Position) exposure {
	switch {
	case s.has(at.Split, at.Index):
		return seen
	case s.seenGroups[s.groups.Of(at.Split, at.Index)], core.IsRelated(s.set, at.Split, at.Index):
		return related
	}
	return unseen
}

func (s seenImages) has(split string, i int) bool {
	return s.set.Trained(split, i) || s.byValidation && core.Validated(s.set, split, i)
}

// findSeenGroups finds the groups that have a seen image. A pattern also finds them among the files of the network's own
// set, which need not be in this one.
func (s *seenImages) findSeenGroups(t *scoring.Network) error {
	s.seenGroups = map[int]bool{}
	seenNames, ownSplits := map[string]bool{}, []string{data.Train}
	if s.byValidation {
		ownSplits = append(ownSplits, data.Val)
	}
	if own, err := t.Set(); err == nil { // a model's file has no set
		for _, split := range ownSplits {
			files, _ := own.Files(split) // an earlier release has not stored them
			for _, name := range s.groups.Names(files) {
				seenNames[name] = name != ""
			}
		}
	}
	for _, split := range splitsIn(scoring.All) {
		files, err := s.set.Files(split)
		if err != nil {
			return err
		}
		names := s.groups.Names(files)
		for i := range s.set.Manifest.Len(split) {
			if s.has(split, i) || i < len(names) && seenNames[names[i]] {
				s.seenGroups[s.groups.Of(split, i)] = true
			}
		}
	}
	return nil
}

// splitsIn returns the splits that a split's name or scoring.All stands for.
func splitsIn(name string) []string {
	if name == scoring.All {
		return []string{data.Train, data.Val, data.Test}
	}
	return []string{name}
}

// UnseenImages are those of a split that may count in a figure.
type UnseenImages struct {
	positions []scoring.Position
	// Seen and Related count the images that are left out: a model has seen them, or another image of their group.
	Seen, Related int
}

// unseenIn divides the images of a split, or of scoring.All, by their exposure.
func unseenIn(m data.Manifest, name string, exposureOf func(scoring.Position) exposure) (u UnseenImages) {
	for _, split := range splitsIn(name) {
		for i := range m.Len(split) {
			switch at := (scoring.Position{Split: split, Index: i}); exposureOf(at) {
			case seen:
				u.Seen++
			case related:
				u.Related++
			default:
				u.positions = append(u.positions, at)
			}
		}
	}
	return u
}

// whyLeftOut says why images were left out, "" if none was. model is "the model" or "a model".
func (u UnseenImages) whyLeftOut(model string) string {
	var parts []string
	if u.Seen > 0 {
		parts = append(parts, fmt.Sprintf("%s trained or validated %s", text.Grouped(u.Seen), model))
	}
	if u.Related > 0 {
		parts = append(parts, text.Grouped(u.Related)+" had a group in common with a training image")
	}
	return strings.Join(parts, ", and ")
}

// mayHaveTrained reports whether some examples of a set, which knows its trained ones, may have trained t without
// being recognised. Evaluating a model's file on a few new images is usual, and needs no caution.
func mayHaveTrained(t *scoring.Network, set *data.Set, examples int) bool {
	was := t.Recipe.Data
	return set.Leaks.Untraced && (set.Manifest.Name == was.Name || examples >= was.Labelled())
}
