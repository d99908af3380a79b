package modelcmd

import (
	"io"

	"github.com/spf13/cobra"

	"convoy/cmd/internal/cli/outfile"
	"convoy/data/core"
	"convoy/internal/formats/picture"
	"convoy/internal/target"
	"convoy/kernels"
	"convoy/scoring"
)

// An evalReport shows the result of `model eval`.
type evalReport interface {
	print(io.Writer) error
	json(withCurves bool) EvaluationJSON
	album() picture.Album // the captions of the mistakes, without their images
}

// A comparisonReport shows the result of `model compare`.
type comparisonReport interface {
	print(io.Writer) error
	json() ModelComparisonJSON
	draw(*outfile.PictureFile) error
}

// A presentation says how `model eval` and `model compare` show one kind of target.
type presentation struct {
	report  func(*cobra.Command, *evaluated, core.Groups) evalReport
	compare func(*cobra.Command, *kernels.Pool, *compared) (comparisonReport, error)

	// These are for the kinds that have classes.
	changes                                        string // a format for the changed examples, and all of them
	changed                                        string // what that counts
	confidentColumns, classColumns, mistakeColumns []string
	weakestBy                                      string // the figure that ranks the classes
	mistakeCells                                   func(evaluated, scoring.Mistake) (given, answer string)
}

func presentationOf(k target.Kind) presentation {
	one := presentation{
		report: reportClasses, compare: compareClasses,
		changes: "%d of %s", changed: "answer", weakestBy: "recall", mistakeCells: evaluated.wrongClassCells,
		confidentColumns: []string{"PROBABILITY", "ANSWERS", "SHARE", "ACCURACY"},
		classColumns:     []string{"CLASS", "EXAMPLES", "PRECISION", "RECALL"},
		mistakeColumns:   []string{"EXAMPLE", "CLASS", "PREDICTED", "PROBABILITY", "MARGIN"},
	}
	several := presentation{
		report: reportClasses, compare: compareClasses,
		changes: "the labels of %d of %s", changed: "example", weakestBy: "average precision", mistakeCells: evaluated.wrongLabelCells,
		confidentColumns: []string{"PROBABILITY", "PREDICTED LABELS", "SHARE", "PRECISION"},
		classColumns:     []string{"CLASS", "EXAMPLES", "PRECISION", "RECALL", "AVERAGE PRECISION", "THRESHOLD"},
		mistakeColumns:   []string{"EXAMPLE", "LABELS", "MISTAKE", "PROBABILITY", "MARGIN"},
	}
	return target.Choose(k, one, several, presentation{report: reportNumbers, compare: compareNumbers})
}

func (r evaluated) presentation() presentation { return presentationOf(r.network.Kind()) }
