package crossval

import "convoy/internal/target"

// A judge has the conclusions that depend on the kind of target.
type judge interface {
	// check returns an error if an example's target does not have the kind's form.
	check(p Predictions, e Example) error
	// summarise adds the accuracy, if there is one, and the interval.
	summarise(p Predictions, r *Pooled)
	// suspicion returns a function that describes an example. The score is 0 unless the example is suspect.
	suspicion(p Predictions) func(Example) Suspect
	// columns returns the headings of SuspectsTable between the file and the score, and a suspect's cells.
	columns(s Suspect) (headings, cells []string)
}

func (p Predictions) judge() judge {
	return target.Choose[judge](p.Kind(), classJudge{judgeClass}, classJudge{judgeLabels}, numberJudge{})
}
