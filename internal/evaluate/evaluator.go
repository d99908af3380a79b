package evaluate

import (
	"fmt"

	"convoy/data"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/notice"
	"convoy/internal/prepare"
	"convoy/internal/text/printable"
	"convoy/job"
	"convoy/kernels"
)

// An Evaluator evaluates, compares and calibrates models. Only its Pool must be set.
type Evaluator struct {
	Pool *kernels.Pool
	// Opener reads the data sets of the models' runs, to recognise the images that have trained them.
	Opener prepare.Opener
	// Reading has the user's settings for reading labels. Its corrections also apply to a model's own data set.
	Reading job.Source
	// Notify receives the notes and warnings that are not part of a result, as soon as they are known.
	Notify func(notice.Notice)
	// Progress is called at the start of a long stage, such as "evaluating", that counts a unit, such as "images".
	Progress func(stage, unit string) Meter

	// AtOnce is the number of images in a pass of a comparison; 0 takes as many as is fastest.
	AtOnce int
	// MaxImages returns how many images of a split a network may compute in CompareRuns, which otherwise takes a
	// sample. If it is nil, there is no limit.
	MaxImages func(t *scoring.Network, m data.Manifest, split string) int
}

// A Meter shows the progress of one stage.
type Meter interface {
	Count(done, total int)
	Close()
}

type silentMeter struct{}

func (silentMeter) Count(int, int) {}
func (silentMeter) Close()         {}

func (e Evaluator) start(stage, unit string) Meter {
	if e.Progress == nil {
		return silentMeter{}
	}
	return e.Progress(stage, unit)
}

// tell skips the notices without a text.
func (e Evaluator) tell(notices ...notice.Notice) {
	for _, n := range notices {
		if n.Text != "" && e.Notify != nil {
			e.Notify(n)
		}
	}
}

// note tells a note, whose arguments may be the user's text.
func (e Evaluator) note(name, format string, args ...any) {
	e.tell(notice.Notef(name, "%s", printable.Text(fmt.Sprintf(format, args...))))
}
