package main

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"convoy/api"
	"convoy/client"
	"convoy/internal/cli/layout"
	"convoy/job"
)

func jobSubmitCommand(r *remote) *cobra.Command {
	var o output
	var x outlets
	var sets []string
	var dryRun, watching bool
	c := &cobra.Command{
		Use:   "submit FILE",
		Short: "Submit a job",
		Long: `Reads and checks a job file, uploads the parts of the data set that the cluster
does not have, submits the job and prints its id. Data that is not built in is
read on this machine, from the folder data.dir. So is model.weights, unless it
names a job of the cluster.`,
		Example: `  coordinator job submit examples/lenet.yaml --watch
  coordinator job submit examples/lenet.yaml --set optimizer.lr=0.05 --set seed=7
  coordinator job submit examples/lenet.yaml --dry-run`,
		Args: one("a job file such as examples/lenet.yaml"),
		RunE: func(c *cobra.Command, args []string) error {
			file, err := readJobFile(args[0], sets)
			if err != nil {
				return err
			}
			if err := offerData(c, &file); err != nil {
				return err
			}
			job, err := r.openWithWeights(c, file)
			if err != nil {
				return err
			}
			if err := printNotes(c.ErrOrStderr(), job.set.Notes); err != nil {
				return err
			}
			if dryRun {
				return printDryRun(c.OutOrStdout(), o, job)
			}
			return r.with(func(cl *client.Client) error { return submit(c, cl, job, o, &x, watching) })
		},
	}
	c.Flags().StringArrayVar(&sets, "set", nil, "override a key of the job file, KEY=VALUE; may be given several times")
	c.Flags().BoolVar(&dryRun, "dry-run", false, "print the resolved job file and its recipe, and submit nothing")
	c.Flags().BoolVar(&watching, "watch", false, "follow the job until it ends")
	o.flag(c)
	x.attach(c)
	return c
}

func submit(c *cobra.Command, cl *client.Client, in resolved, o output, x *outlets, watching bool) error {
	s, err := cl.Submit(c.Context(), client.Submission{
		RequestID: strings.ToLower(rand.Text()), File: in.file.YAML(), Data: in.upload(), Start: in.start, Owner: userName(),
	})
	if err != nil {
		return err
	}
	if fleet, err := cl.Cluster(c.Context()); err == nil { // the job is submitted in any case
		for _, warning := range unsuited(in.file, fleet) {
			if _, err := fmt.Fprintln(c.ErrOrStderr(), "warning:", warning); err != nil {
				return err
			}
		}
	}
	about := aboutSet(in.set)
	if _, err := fmt.Fprintf(c.ErrOrStderr(), "data %s\n", about); err != nil {
		return err
	}
	if watching {
		if _, err := fmt.Fprintf(c.ErrOrStderr(), "job %s\n", s.GetJob()); err != nil {
			return err
		}
		return watch(c, cl, s.GetJob(), o, x, about.TestSource)
	}
	if o == jsonOutput {
		return showStatus(c, cl, o, s, about)
	}
	if _, err := fmt.Fprintln(c.OutOrStdout(), s.GetJob()); err != nil {
		return err
	}
	_, err = fmt.Fprintf(c.ErrOrStderr(), "follow it with `coordinator job watch %s`\n", s.GetJob())
	return err
}

// unsuited returns warnings about a job that would waste the current workers.
func unsuited(file job.File, s *api.ClusterStatus) []string {
	n := len(s.GetWorkers())
	if file.Workers.Max > 0 {
		n = min(n, file.Workers.Max)
	}
	return file.Warnings(n)
}

type dryRunJSON struct {
	JobFile    string          `json:"job_file"`
	Recipe     json.RawMessage `json:"recipe"`
	RecipeHash string          `json:"recipe_hash"`
	dataJSON
}

// printDryRun prints what would be submitted. The text is itself a job file: data and
// recipe are comments.
func printDryRun(w io.Writer, o output, job resolved) error {
	recipe := job.recipe.Canonical()
	if o == jsonOutput {
		return writeJSON(w, dryRunJSON{string(job.file.YAML()), recipe, job.recipe.Hash().String(), aboutSet(job.set)})
	}
	pretty, err := json.MarshalIndent(json.RawMessage(recipe), "# ", "  ")
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(layout.Raw(w), "%s\n# data %s\n# recipe %s\n# %s\n", job.file.YAML(), aboutSet(job.set), job.recipe.Hash(), pretty)
	return err
}
