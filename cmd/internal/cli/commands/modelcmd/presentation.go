package modelcmd

import (
	"convoy/inspect"
	"convoy/internal/target"
)

// A presentation says how `model eval` and `model compare` show one kind of target.
type presentation struct {
	changes string // a format for the changed examples, and all of them
	changed string // what that counts

	// These are for the kinds that have classes.
	confidentColumns, classColumns, mistakeColumns []string
	weakestBy                                      string // the figure that ranks the classes
	mistakeCells                                   func(evaluated, inspect.Mistake) (given, answer string)
}

func presentationOf(k target.Kind) presentation {
	one := presentation{
		changes: "%d of %s", changed: "answer", weakestBy: "recall", mistakeCells: evaluated.wrongClassCells,
		confidentColumns: []string{"PROBABILITY", "ANSWERS", "SHARE", "ACCURACY"},
		classColumns:     []string{"CLASS", "EXAMPLES", "PRECISION", "RECALL"},
		mistakeColumns:   []string{"EXAMPLE", "CLASS", "PREDICTED", "PROBABILITY", "MARGIN"},
	}
	several := presentation{
		changes: "the labels of %d of %s", changed: "example", weakestBy: "average precision", mistakeCells: evaluated.wrongLabelCells,
		confidentColumns: []string{"PROBABILITY", "PREDICTED LABELS", "SHARE", "PRECISION"},
		classColumns:     []string{"CLASS", "EXAMPLES", "PRECISION", "RECALL", "AVERAGE PRECISION", "THRESHOLD"},
		mistakeColumns:   []string{"EXAMPLE", "LABELS", "MISTAKE", "PROBABILITY", "MARGIN"},
	}
	return target.Choose(k, one, several, presentation{})
}

func (r evaluated) presentation() presentation { return presentationOf(r.network.Kind()) }
