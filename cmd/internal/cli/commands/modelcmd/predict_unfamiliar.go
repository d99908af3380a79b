package modelcmd

import (
	"fmt"
	"strconv"

	"convoy/infer"
)

// familiarity presents how far an image is from the training images, for all kinds of models. It adds nothing
// to the output of a model that marks no images.
type familiarity struct {
	maxDistance float32 // see infer.Description
}

func (f familiarity) marks() bool { return f.maxDistance > 0 }

// line begins with a line break, and is "" for a familiar image. doubt says what follows for the answer.
func (f familiarity) line(a infer.Answer, doubt string) string {
	if !a.Unfamiliar {
		return ""
	}
	return fmt.Sprintf("\n  unfamiliar, so %s: its distance %.3g is above %.3g", doubt, a.Distance, f.maxDistance)
}

func (f familiarity) fill(j *PredictionJSON, a infer.Answer) {
	if f.marks() {
		j.Unfamiliar, j.Distance = &a.Unfamiliar, &a.Distance
	}
}

// headings returns the columns of CSV that follow errorColumn.
func (f familiarity) headings() []string {
	if !f.marks() {
		return nil
	}
	return []string{"unfamiliar", "distance"}
}

func (f familiarity) cells(a infer.Answer) []string {
	if !f.marks() {
		return nil
	}
	return []string{strconv.FormatBool(a.Unfamiliar), strconv.FormatFloat(float64(a.Distance), 'g', -1, 32)}
}
