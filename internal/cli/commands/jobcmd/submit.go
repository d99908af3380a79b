package jobcmd

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"convoy/api"
	"convoy/client"
	"convoy/internal/cli"
	"convoy/internal/cli/follow"
	"convoy/internal/cli/inputs"
	"convoy/internal/cli/progress"
	"convoy/internal/cli/remote"
	"convoy/internal/jobs/source"
	"convoy/internal/runs"
	"convoy/internal/text/layout"
	"convoy/job"
)

// submitFlags are the flags of `job submit` and `job sweep`.
type submitFlags struct {
	output           cli.Output
	reporters        follow.Reporters
	settings         inputs.Settings
	dryRun, watching bool
}

// attach adds the flags to a command that has its RunE.
func (f *submitFlags) attach(c *cobra.Command, dryRunUsage, watchUsage string) {
	f.settings.Flags(c.Flags(), append([]string{"pretrained", "weights"}, inputs.DataSettings...)...)
	progress.Flag(c)
	c.Flags().BoolVar(&f.dryRun, "dry-run", false, dryRunUsage)
	c.Flags().BoolVar(&f.watching, "watch", false, watchUsage)
	f.output.Flag(c)
	f.reporters.Attach(c)
}

func jobSubmitCommand(r *remote.Flags) *cobra.Command {
	var f submitFlags
	c := &cobra.Command{
		Use:   "submit FILE",
		Short: "Submit a job",
		Long: `Reads and checks a job file, uploads the parts of the data set that the cluster
does not have, submits the job and prints its id. Data and model.weights are
read on this machine. You can also use a data set that the cluster already
stores: give its name or digest from ` + "`data list`" + `. To start from the weights of
one of the cluster's jobs, set model.weights to that job.`,
		Example: `  coordinator job submit examples/lenet.yaml --watch
  coordinator job submit examples/lenet.yaml --set optimizer.lr=0.05 --set seed=7
  coordinator job submit examples/lenet.yaml --dry-run`,
		Args: cli.One("a job file such as examples/lenet.yaml"),
		RunE: func(c *cobra.Command, args []string) error {
			file, err := source.ReadJobFile(args[0], f.settings.Overrides())
			if err != nil {
				return err
			}
			job, err := jobOpener(c, r).Job(c.Context(), file)
			if err != nil {
				return err
			}
			if f.dryRun {
				return printDryRun(c.OutOrStdout(), f.output, job)
			}
			return r.WithProgress(c, func(cl *client.Client) error { return f.submit(c, cl, job) })
		},
	}
	f.attach(c, "print the resolved job file and its recipe, and submit nothing", "follow the job until it ends")
	return c
}

// jobOpener returns the opener of jobs for a cluster, which can name its data sets.
func jobOpener(c *cobra.Command, r *remote.Flags) source.Opener {
	o := inputs.Opener(c, r)
	o.ClusterData = true
	return o
}

func (f *submitFlags) submit(c *cobra.Command, cl *client.Client, in source.Job) error {
	s, err := cl.Submit(c.Context(), in.Submission(strings.ToLower(rand.Text()), cli.UserName()))
	if err != nil {
		return err
	}
	notes := cli.Printer{To: c.ErrOrStderr()}
	if fleet, err := cl.Cluster(c.Context()); err == nil { // the job is submitted in any case
		for _, warning := range WorkerWarnings(in.File, fleet) {
			notes.Printf("warning: %s\n", warning)
		}
	}
	about := runs.AboutSet(in.Set)
	notes.Printf("data %s\n", about)
	if f.watching {
		notes.Printf("job %s\n", s.GetJob())
	}
	switch {
	case notes.Err != nil:
		return notes.Err
	case f.watching:
		return watch(c, cl, s.GetJob(), f.output, &f.reporters, about.TestSource)
	case f.output == cli.JSON:
		return showStatus(c, cl, f.output, s, about)
	}
	if _, err := fmt.Fprintln(c.OutOrStdout(), s.GetJob()); err != nil {
		return err
	}
	_, err = fmt.Fprintf(c.ErrOrStderr(), "follow it with `coordinator job watch %s`\n", s.GetJob())
	return err
}

// WorkerWarnings returns warnings about a job that would waste the current workers.
func WorkerWarnings(file job.File, s *api.ClusterStatus) []string {
	n := len(s.GetWorkers())
	if file.Workers.Max > 0 {
		n = min(n, file.Workers.Max)
	}
	return file.Warnings(n)
}

type DryRunJSON struct {
	JobFile    string          `json:"job_file"`
	Recipe     json.RawMessage `json:"recipe"`
	RecipeHash string          `json:"recipe_hash"`
	runs.DataJSON
}

// printDryRun prints what would be submitted. The text is itself a job file: data and
// recipe are comments.
func printDryRun(w io.Writer, o cli.Output, job source.Job) error {
	recipe := job.Recipe.Canonical()
	if o == cli.JSON {
		return cli.WriteJSON(w, DryRunJSON{string(job.File.YAML()), recipe, job.Recipe.Hash().String(), runs.AboutSet(job.Set)})
	}
	pretty, err := json.MarshalIndent(json.RawMessage(recipe), "# ", "  ")
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(layout.Raw(w), "%s\n# data %s\n# recipe %s\n# %s\n", job.File.YAML(), runs.AboutSet(job.Set), job.Recipe.Hash(), pretty)
	return err
}
