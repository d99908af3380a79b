package evaluate

import (
	"context"
	"fmt"
	"strings"

	"convoy/data"
	"convoy/internal/data/core"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/lists"
	"convoy/internal/system/failure"
	"convoy/internal/text"
)

// comparedImages are the examples of a data set on which two networks can be compared fairly.
type comparedImages struct {
	split      string
	positions  []scoring.Position
	files      []string // of the whole split; nil if they are unknown
	classNames []string
	stored     bool // they are those that both runs have held out and stored, and not a folder's

	groups core.Groups
	units  []int // for each position, a number that its group and its duplicates share

	trained, related int // left out: they have trained a network, or share a named group with such an image
	suspected        int // not left out: they seem to share a group with such an image
}

// chooseImages leaves out the images that either network has seen. It tells the networks' sets which those are.
// With byFolds, or if no image is left, the folds of a cross-validation answer for the images that it has seen.
func (e Evaluator) chooseImages(ctx context.Context, older, newer *Contender, byFolds bool) (images comparedImages, err error) {
	for _, m := range []*Contender{older, newer} {
		m.Images = core.Labelled(m.Images)
		if m.Run != nil {
			if m.Images, err = e.Opener.Influenced(ctx, m.Run, m.Images); err != nil {
				return images, err
			}
		}
	}
	set := newer.Images
	groups, err := core.GroupsOf(set)
	if err != nil {
		return images, err
	}
	e.tell(groups.Notes...)
	if images, err = usableImages(core.SampleSplit(set.Manifest), groups, older, newer); err != nil {
		return images, err
	}
	if byFolds || len(images.positions) == 0 {
		if images, err = withFoldAnswers(ctx, images, older, newer); err != nil {
			return images, err
		}
	}
	if len(images.positions) == 0 {
		return images, failure.Usagef("no image is left to compare the models on: of %s, %s. Add labelled images that neither model has seen%s, or name a folder of them with --data",
			images.source(set.Manifest), images.leftOut(), text.If(images.related > 0, ", from other groups"))
	}
	err = images.findUnits(ctx, set)
	return images, err
}

// findUnits finds the chosen images of a set that a test must keep together.
func (images *comparedImages) findUnits(ctx context.Context, set *data.Set) error {
	units, err := core.WithDuplicates(ctx, set, images.groups, images.split)
	images.units = lists.Map(images.positions, func(p scoring.Position) int { return units.Of(p.Split, p.Index) })
	return err
}

// usableImages returns the images of a split for which both contenders have a fair answer, and counts the others.
func usableImages(split string, groups core.Groups, older, newer *Contender) (images comparedImages, err error) {
	set, both := newer.Images, []*Contender{older, newer}
	images = comparedImages{split: split, groups: groups, classNames: set.Manifest.NamesOfClasses()}
	if images.files, err = set.Files(split); err != nil {
		return images, err
	}
	seenGroups := map[*Contender]map[int]bool{}
	for _, m := range both {
		if seenGroups[m], err = trainedGroups(set, groups, m.hasSeen, []string{data.Train, data.Val}, m.Network); err != nil {
			return images, err
		}
	}
	for i := range set.Manifest.Len(split) {
		at, seen, related := scoring.Position{Split: split, Index: i}, false, false
		for _, m := range both {
			if m.known[at] == nil {
				seen, related = seen || m.hasSeen(split, i), related || seenGroups[m][groups.Of(split, i)]
			}
		}
		switch {
		case seen:
			images.trained++
		case related && !groups.Suspected:
			images.related++
		default:
			images.positions = append(images.positions, at)
			if related {
				images.suspected++
			}
		}
	}
	return images, nil
}

// hasSeen reports whether an image has trained the network. Validation images count too, because they
// choose epochs, trials and thresholds.
func (m *Contender) hasSeen(split string, i int) bool {
	return m.Images.Trained(split, i) || core.Validated(m.Images, split, i)
}

// source names all images of the split.
func (images comparedImages) source(m data.Manifest) string {
	return text.NumberOf(m.Len(images.split), text.If(m.Train > 0 && m.Test > 0, map[string]string{data.Train: "training ", data.Test: "test "}[images.split])+"image") + " in " + m.Name
}

// scope says how many of those are compared.
func (images comparedImages) scope(m data.Manifest) string {
	switch n := len(images.positions); {
	case images.leftOut() != "":
		return fmt.Sprintf("%d of %s", n, images.source(m))
	case n < m.Len(images.split):
		return fmt.Sprintf("a sample of %d of %s", n, images.source(m))
	}
	return images.source(m)
}

// leftOut says why images were left out, "" if none was.
func (images comparedImages) leftOut() string {
	var parts []string
	if images.trained > 0 {
		parts = append(parts, text.Grouped(images.trained)+" trained or validated a model")
	}
	if images.related > 0 {
		parts = append(parts, text.Grouped(images.related)+" had a group in common with a training image")
	}
	return strings.Join(parts, ", and ")
}
