package jobcmd

import (
	"fmt"
	"path/filepath"

	"github.com/spf13/cobra"

	"convoy/client"
	"convoy/internal/cli"
	"convoy/internal/cli/outfile"
	"convoy/internal/cli/remote"
	"convoy/internal/formats/picture"
	"convoy/internal/inspect"
	"convoy/internal/system/failure"
	"convoy/internal/text"
)

func jobPlotCommand(r *remote.Flags) *cobra.Command {
	var out cli.Destination
	c := &cobra.Command{
		Use:   "plot RUN|JOB...",
		Short: "Draw the curves of one or more runs",
		Long: `Draws the training loss by step and the test accuracy by epoch. Several runs
share one picture. RUN is the folder of a run, which may still be training; JOB
is the id of a cluster's job. The file name ends in .svg or .png.`,
		Example: `  coordinator job plot runs/lenet-relu-1 -o curves.svg
  coordinator job plot runs/lenet-1 runs/lenet-relu-1 -o both.png
  coordinator job plot lenet-relu-k3v9qa --addr 10.0.0.5:7070 -o job.png`,
		Args: cobra.MinimumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			if out.Path == "" {
				return failure.Usagef("name the file to draw into with -o")
			}
			file, err := outfile.ClaimPicture(c, out.Path, picture.Formats)
			if err != nil {
				return err
			}
			var runs []picture.Run
			for _, name := range args {
				run, err := curvesOf(c, r, name)
				if err != nil {
					return err
				}
				runs = append(runs, run)
			}
			content, err := picture.Curves(runs, file.Format)
			if err != nil {
				return err
			}
			if err := file.Write(content); err != nil {
				return err
			}
			return printCurves(c, out, runs)
		},
	}
	out.Flag(c, "file to draw into, SVG or PNG")
	outfile.Flag(c)
	return c
}

// curvesOf reads the curves of a run's folder, or of a cluster's job if there is no such
// folder.
func curvesOf(c *cobra.Command, r *remote.Flags, name string) (run picture.Run, err error) {
	if cli.OnDisk(name) {
		rows, err := inspect.Rows(name)
		if err == nil {
			run, err = inspect.Curves(filepath.Base(filepath.Clean(name)), rows)
		}
		return run, failure.Usage(err)
	}
	err = r.With(func(cl *client.Client) (err error) {
		run, err = inspect.Curves(name, cl.Rows(c.Context(), name, 0))
		return err
	})
	return run, err
}

// printCurves prints what was drawn.
func printCurves(c *cobra.Command, out cli.Destination, runs []picture.Run) error {
	if out.Output == cli.JsonOutput {
		return cli.WriteJSON(c.OutOrStdout(), cli.FileJSON{File: out.Path})
	}
	rows := [][]string{{"RUN", "STEPS", "LOSS", "EPOCHS", "ACCURACY"}}
	for _, r := range runs {
		last, accuracy := r.Loss[len(r.Loss)-1], ""
		if n := len(r.Accuracy); n > 0 {
			accuracy = text.Percent(r.Accuracy[n-1].Y)
		}
		rows = append(rows, []string{r.Name, fmt.Sprint(len(r.Loss)), text.Loss(last.Y), fmt.Sprint(len(r.Accuracy)), accuracy})
	}
	if err := cli.Table(c.OutOrStdout(), rows); err != nil {
		return err
	}
	return out.Print(c, nil, "drawn into %s", out.Path)
}
