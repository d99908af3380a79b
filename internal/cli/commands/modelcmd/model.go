// Package modelcmd has the commands of `coordinator model`.
package modelcmd

import (
	"github.com/spf13/cobra"

	"convoy/data"
	"convoy/internal/cli"
	"convoy/internal/cli/inputs"
	"convoy/internal/inspect"
	"convoy/internal/system/failure"
)

func Command() *cobra.Command {
	return cli.Group("model", "Show the models, and use trained networks",
		`These commands need no cluster. list and summary show the models that a job file
or `+"`train --model`"+` can name. predict, eval and features use a trained network:
the folder of a run, or a checkpoint. export writes one for other programs, and
also takes a cluster's job.`,
		modelListCommand(), modelSummaryCommand(), modelPredictCommand(), modelEvalCommand(), modelFeaturesCommand(), modelExportCommand())
}

// openRun opens a trained network and the data set that the flags name, nil if they name
// none.
func openRun(c *cobra.Command, run string, d inputs.DataFlags) (*inspect.Trained, *data.Set, error) {
	t, err := inspect.Open(run)
	if err != nil {
		return nil, nil, failure.Usage(err)
	}
	set, err := d.Open(c)
	if err == nil && set != nil {
		err = failure.Usage(t.SetData(set))
	}
	return t, set, err
}

// DefaultClasses is the number of classes that a model is shown with.
const DefaultClasses = 10
