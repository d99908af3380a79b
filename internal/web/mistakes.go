package web

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"convoy/api"
	"convoy/data"
	"convoy/internal/evaluate"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/lists"
	"convoy/internal/target"
)

// Limits of the view of mistakes.
const (
	maxMistakes  = 24
	maxClassRows = 100
	mistakeSide  = 160 // pixels; larger images are shown smaller
)

type mistakesView struct {
	Examination *examination
	Note        string // why it may be missing
}

type mistake struct {
	card
	Class               int    // that is wrongly predicted, or Missed
	Name                string // of the Class
	Missed              bool
	Probability, Margin float64
}

func (v *visit) mistakes() view {
	return v.ofJob(v.Query.Get("job"), func(d *jobView) {
		j := d.Run.JobStatus
		if !v.mayOpen(j, &d.Mistakes.Note) {
			return
		}
		if dataOf(j).Untested() {
			if d.Mistakes.Note = v.withoutHeldOut(j); d.Mistakes.Note != "" {
				return
			}
		}
		d.addModelCautions()
		found, err := v.examination(j, mistakesSplit(j), "")
		v.note(err)
		d.Mistakes.Examination = found
		if found != nil {
			d.Review = v.review(j, found.cards, found.names)
		}
		if errors.Is(err, errResting) {
			d.Mistakes.Note = "The mistakes will follow: finding them may take only a small share of this machine's time."
		}
	}, "examined", "corrections", "mistakes", "plots", "class names")
}

// mistakesSplit returns the split whose mistakes a job shows. It prefers the validation split, so that the test
// examples do not guide the next training.
func mistakesSplit(j *api.JobStatus) string {
	switch set := dataOf(j); {
	case set.Untested():
		return cautions.PooledSplit
	case set.Val > 0:
		return cautions.ValidationSplit
	}
	return cautions.TestSplit
}

// addCards gives each mistake its photo and its labels.
func (x *examination) addCards(m *evaluate.Metrics, set *data.Set) error {
	images, err := scoring.Pictures(set, m.Mistakes, mistakeSide)
	if err != nil {
		return err
	}
	var png encoder
	for i, wrong := range m.Mistakes {
		x.cards = append(x.cards, card{
			Example: exampleID(m.Network.Recipe.Data, wrong.Position), File: wrong.File, Image: png.url(images[i]),
			Title: cmp.Or(wrong.File, fmt.Sprintf("%s example %d", splitWord(x.split), wrong.Index)),
			Given: labelsOf(wrong.Labels, x.names),
		})
	}
	return png.err
}

// addMistakes gives each card the network's answer.
func (x *examination) addMistakes(e scoring.Evaluation, t *scoring.Network) {
	for i, wrong := range e.Mistakes {
		x.cards[i].Suggested = labelsOf(suggestion(t.Kind(), wrong, e.Mistakes), x.names)
		x.Mistakes = append(x.Mistakes, mistake{x.cards[i], wrong.Class, x.names[wrong.Class], wrong.Missed, wrong.Probability, wrong.Margin})
	}
}

// suggestion returns the labels with which the network would be right. A multi-label example may have
// several of the listed mistakes, and each of its cards suggests mending all of them.
func suggestion(k target.Kind, wrong scoring.Mistake, listed []scoring.Mistake) []int32 {
	if k.Has(target.Ranking) {
		return []int32{int32(wrong.Class)}
	}
	classes := slices.Clone(wrong.Labels)
	for _, m := range lists.Where(listed, func(m scoring.Mistake) bool { return m.Position == wrong.Position }) {
		if m.Missed {
			classes = slices.DeleteFunc(classes, func(class int32) bool { return int(class) == m.Class })
		} else {
			classes = append(classes, int32(m.Class))
		}
	}
	slices.Sort(classes)
	return classes
}
