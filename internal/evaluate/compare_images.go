package evaluate

import (
	"context"
	"fmt"

	"convoy/data"
	"convoy/internal/data/core"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/lists"
	"convoy/internal/system/failure"
	"convoy/internal/text"
)

// comparedImages are the examples of a data set on which two networks can be compared fairly.
type comparedImages struct {
	UnseenImages
	split      string
	files      []string // of the whole split; nil if they are unknown
	classNames []string
	stored     bool // they are those that both runs have held out and stored, and not a folder's
	sampled    bool // they are only a part of those

	groups core.Groups
	units  []int // for each position, a number that its group and its copies share
}

// chooseImages leaves out the images that either network has seen. It tells the networks' sets which those are.
// With byFolds, or if no image is left, the folds of a cross-validation answer for the images that it has seen.
func (e Evaluator) chooseImages(ctx context.Context, older, newer *Contender, byFolds bool) (images comparedImages, err error) {
	groups, err := core.GroupsOf(newer.Images)
	if err == nil {
		groups, err = core.WithCopies(ctx, newer.Images, groups, false)
	}
	if err != nil {
		return images, err
	}
	e.tell(groups.Notes...)
	for _, m := range []*Contender{older, newer} {
		if m.seen, err = e.recognise(ctx, m.Model, m.Images, groups, true); err != nil {
			return images, err
		}
		m.Images = m.seen.set
	}
	set := newer.Images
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
			images.source(set.Manifest), images.leftOut(), text.If(images.Related > 0, ", from other groups"))
	}
	err = images.findUnits(ctx, set)
	return images, err
}

// findUnits finds the chosen images of a set that a test must keep together.
func (images *comparedImages) findUnits(ctx context.Context, set *data.Set) error {
	units, err := core.WithCopies(ctx, set, images.groups, images.split != data.Train)
	images.units = lists.Map(images.positions, func(p scoring.Position) int { return units.Of(p.Split, p.Index) })
	return err
}

// usableImages returns the images of a split for which both contenders have a fair answer, and counts the others.
func usableImages(split string, groups core.Groups, older, newer *Contender) (images comparedImages, err error) {
	set := newer.Images
	images = comparedImages{split: split, groups: groups, classNames: set.Manifest.NamesOfClasses()}
	images.UnseenImages = unseenIn(set.Manifest, split, func(at scoring.Position) exposure { return max(older.exposure(at), newer.exposure(at)) })
	images.files, err = set.Files(split)
	return images, err
}

// exposure is that of the answer which the contender gives for an image. A fold has seen none that it answers for.
func (m *Contender) exposure(at scoring.Position) exposure {
	if m.known[at] != nil {
		return unseen
	}
	return m.seen.exposure(at)
}

// source names all images of the split.
func (images comparedImages) source(m data.Manifest) string {
	return text.NumberOf(m.Len(images.split), text.If(m.Train > 0 && m.Test > 0, map[string]string{data.Train: "training ", data.Test: "test "}[images.split])+"image") + " in " + m.Name
}

// scope says how many of those are compared.
func (images comparedImages) scope(m data.Manifest) string {
	switch n := len(images.positions); {
	case images.sampled:
		return fmt.Sprintf("a sample of %d of %s", n, images.source(m))
	case n < m.Len(images.split):
		return fmt.Sprintf("%d of %s", n, images.source(m))
	}
	return images.source(m)
}

// leftOut says why images were left out, "" if none was.
func (images comparedImages) leftOut() string { return images.whyLeftOut("a model") }
