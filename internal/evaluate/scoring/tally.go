package scoring

import (
	"convoy/internal/numeric/measure"
	"convoy/internal/target"
)

// A tally collects the network's answers.
type tally struct {
	labelling
	grader   grader
	decoder  target.Decoder
	form     measure.Form
	examples selection

	losses        []float64
	answers       []float32           // in form
	seen          []seen              // only for multi-label data, where mistakes depend on the thresholds
	columns       []measure.Residuals // for each numeric target
	correct, top5 int
	partlyCorrect int  // of the correct examples, those that have a class that the network lacks
	changed       *int // see Evaluation.Changed
	shifts        []float64
	worst         ranking
	reliability   measure.Reliability
	outcomes      *Outcomes // may be nil
}

// seen is an example of the selection with its label.
type seen struct{ example, label int32 }

// newTally returns one that keeps at most a number of mistakes.
func newTally(d target.Decoder, l labelling, examples selection, mistakes int) *tally {
	return &tally{
		labelling: l, grader: graderOf(d.Kind), decoder: d, form: d.Kind.Form(l.truth.Outputs), examples: examples,
		columns: make([]measure.Residuals, len(d.Scales)), shifts: make([]float64, len(d.Scales)), worst: ranking{most: mistakes},
	}
}

// bytes returns the memory that the tally needs at most. Its lists grow, so each counts twice.
func (c *tally) bytes() int64 {
	return 2 * int64(c.examples.n) * int64(16+floatBytes*c.form.Row()+16*len(c.columns))
}

// add counts example i of the selection.
func (c *tally) add(i int, label int32, loss float64, scores []float32) {
	at := len(c.answers)
	c.losses, c.answers = append(c.losses, loss), append(c.answers, make([]float32, c.form.Row())...)
	c.decoder.Put(c.answers[at:], c.truth.Value(int(label)), scores)
	c.grader.grade(c, i, label, scores)
}

// finish returns the evaluation, without its loss and notes. With choose, it takes the best thresholds.
func (c *tally) finish(choose bool) Evaluation {
	e := Evaluation{
		Examples: len(c.losses), Correct: c.correct, Top5: c.top5, Changed: c.changed, Shifts: c.shifts,
		Outcomes: c.outcomes, Reliability: c.reliability, decoder: c.decoder,
	}
	if choose {
		e.Result = c.form.Choosing(c.answers)
	} else {
		e.Result = c.form.Of(c.answers, c.decoder.Thresholds)
	}
	c.grader.finish(c, &e)
	e.Mistakes = c.worst.first()
	return e
}

func oneIf(holds bool) int {
	if holds {
		return 1
	}
	return 0
}
