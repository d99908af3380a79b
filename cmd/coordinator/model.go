package main

import (
	"context"
	"runtime"

	"github.com/spf13/cobra"

	"convoy/data"
	"convoy/internal/cli"
	"convoy/internal/inspect"
	"convoy/kernels"
)

func modelCommand() *cobra.Command {
	return cli.Group("model", "Show the models, and use trained networks",
		`These commands need no cluster. list and summary show the models that a job file
or `+"`train --model`"+` can name. predict, eval and features use a trained network:
the folder of a run, or a checkpoint. export writes one for other programs, and
also takes a cluster's job.`,
		modelListCommand(), modelSummaryCommand(), modelPredictCommand(), modelEvalCommand(), modelFeaturesCommand(), modelExportCommand())
}

// dataChoice has the flags that name a data set for a trained network.
type dataChoice struct{ name, dir string }

func (d *dataChoice) flags(c *cobra.Command, unset string) {
	c.Flags().StringVar(&d.name, "data", "", "data set by name, or its folder (default "+unset+")")
	c.Flags().StringVar(&d.dir, "data-dir", "", "folder that holds the data set's files")
}

// open opens the data set that the flags name, nil if they name none.
func (d *dataChoice) open() (*data.Set, error) {
	if *d == (dataChoice{}) {
		return nil, nil
	}
	return openNamed(context.Background(), d.name, d.dir)
}

// openRun opens a trained network and the data set that the flags name, nil if they name
// none.
func openRun(run string, d dataChoice) (*inspect.Trained, *data.Set, error) {
	t, err := inspect.Open(run)
	if err != nil {
		return nil, nil, cli.Usage(err)
	}
	set, err := d.open()
	if err == nil && set != nil {
		err = cli.Usage(t.Show(set))
	}
	return t, set, err
}

// withPool calls do with a pool of that many threads; 0 means one for each core.
func withPool(threads int, do func(*kernels.Pool) error) error {
	if threads < 0 {
		return cli.Usagef("--threads %d: want 0 (the default) or more", threads)
	}
	if threads == 0 {
		threads = runtime.GOMAXPROCS(0)
	}
	pool := kernels.NewPool(threads)
	defer pool.Close()
	return do(pool)
}

// defaultClasses is the number of classes that a model is shown with.
const defaultClasses = 10
