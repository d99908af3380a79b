package modelcmd

import (
	"strings"

	"github.com/spf13/cobra"

	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/inputs"
	"convoy/data"
	"convoy/data/core"
	"convoy/internal/lists"
	"convoy/internal/system/failure"
	"convoy/internal/text"
	"convoy/scoring"
)

// comparedImages are the examples of a data set on which two networks can be compared fairly.
type comparedImages struct {
	split      string
	positions  []scoring.Position
	files      []string // of the whole split; nil if they are unknown
	classNames []string

	groups core.Groups
	units  []int // for each position, a number that its group and its duplicates share

	trained, related int // left out: they have trained a network, or share a named group with such an image
	suspected        int // not left out: they seem to share a group with such an image
}

// chooseImages leaves out the images that either network has seen. It tells the networks' sets which those are.
// With byFolds, or if no image is left, the folds of a cross-validation answer for the images that it has seen.
func chooseImages(c *cobra.Command, older, newer *contender, byFolds bool) (images comparedImages, err error) {
	for _, m := range []*contender{older, newer} {
		m.set = core.Labelled(m.set)
		if m.run != nil {
			if m.set, err = inputs.Opener(c, nil).Influenced(c.Context(), m.run, m.set); err != nil {
				return images, err
			}
		}
	}
	set := newer.set
	groups, err := core.GroupsOf(set)
	if err != nil {
		return images, err
	}
	cli.Tell(c, groups.Notes...)
	if images, err = usableImages(core.SampleSplit(set.Manifest), groups, older, newer); err != nil {
		return images, err
	}
	if byFolds || len(images.positions) == 0 {
		if images, err = withFoldAnswers(c, images, older, newer); err != nil {
			return images, err
		}
	}
	if len(images.positions) == 0 {
		return images, failure.Usagef("no image is left to compare the models on: of %s, %s. Add labelled images that neither model has seen%s, or name a folder of them with --data",
			images.source(set.Manifest), images.leftOut(), text.If(images.related > 0, ", from other groups"))
	}
	units, err := core.WithDuplicates(c.Context(), set, images.groups, images.split)
	images.units = lists.Map(images.positions, func(p scoring.Position) int { return units.Of(p.Split, p.Index) })
	return images, err
}

// usableImages returns the images of a split for which both contenders have a fair answer, and counts the others.
func usableImages(split string, groups core.Groups, older, newer *contender) (images comparedImages, err error) {
	set, both := newer.set, []*contender{older, newer}
	images = comparedImages{split: split, groups: groups, classNames: set.Manifest.NamesOfClasses()}
	if images.files, err = set.Files(split); err != nil {
		return images, err
	}
	seenGroups := map[*contender]map[int]bool{}
	for _, m := range both {
		if seenGroups[m], err = trainedGroups(set, groups, m.hasSeen, []string{data.Train, data.Val}, m.network); err != nil {
			return images, err
		}
	}
	for i := range set.Manifest.Len(split) {
		at, seen, related := scoring.Position{Split: split, Index: i}, false, false
		for _, m := range both {
			if m.folds.scores()[at] == nil {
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
func (m *contender) hasSeen(split string, i int) bool {
	return m.set.Trained(split, i) || core.Validated(m.set, split, i)
}

// source names all images of the split.
func (images comparedImages) source(m data.Manifest) string {
	return text.NumberOf(m.Len(images.split), text.If(m.Train > 0 && m.Test > 0, map[string]string{data.Train: "training ", data.Test: "test "}[images.split])+"image") + " in " + m.Name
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

// example returns the position and the file of compared image i.
func (images comparedImages) example(i int) scoring.Mistake {
	m := scoring.Mistake{Position: images.positions[i]}
	if m.Index < len(images.files) {
		m.File = images.files[m.Index]
	}
	return m
}
