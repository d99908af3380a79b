package jobcmd

import (
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"convoy/api"
	"convoy/client"
	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/follow"
	"convoy/cmd/internal/cli/help"
	"convoy/cmd/internal/cli/inputs"
	"convoy/cmd/internal/cli/outfile"
	"convoy/cmd/internal/cli/progress"
	"convoy/cmd/internal/cli/remote"
	"convoy/internal/apitext"
	"convoy/internal/evaluate/advice"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/formats/rundir"
	"convoy/internal/lists"
	"convoy/internal/prepare"
	"convoy/internal/runs"
	"convoy/internal/system/platform"
	"convoy/job"
)

// submitFlags are the flags that `job submit` and `job sweep` share.
type submitFlags struct {
	output           cli.Output
	reporters        follow.Reporters
	dryRun, watching bool
	notes            *cli.Briefing // set by opener
}

// attach adds the flags to a command that has its RunE.
func (f *submitFlags) attach(c *cobra.Command, dryRunUsage, watchUsage string) {
	progress.Flag(c)
	c.Flags().BoolVar(&f.dryRun, "dry-run", false, dryRunUsage)
	c.Flags().BoolVar(&f.watching, "watch", false, watchUsage)
	f.output.Flag(c)
	f.reporters.Attach(c)
}

// jobFlags are the flags of `job submit`.
type jobFlags struct {
	submitFlags
	job                   inputs.Job
	sweep, out, imageList string
}

func jobSubmitCommand(r *remote.Flags) *cobra.Command {
	var f jobFlags
	c := &cobra.Command{
		Use:   "submit [FOLDER|FILE]",
		Short: "Submit a job",
		Long: `Submits a job to a cluster, and prints its ID. Describe the job with the flags
of ` + "`train`" + `, with a job file, or with both. A FOLDER of images means the same as for
` + "`train`" + `: this machine compares a few networks, and the cluster trains the best.

The command checks the job, and uploads the parts of the data set that the
cluster does not have. The cluster trains the same model as ` + "`train`" + `, bit for bit.

FOLDER and the path of --weights are on this machine. As for ` + "`train`" + `, FOLDER may
also be an archive, an s3:// address or a data set's name. That includes the name
or digest of a data set that the cluster already stores; ` + "`data list`" + ` shows them.
--weights also takes one of the cluster's jobs.

--out NAME.safetensors waits for the job, saves its model and NAME-report.html,
and suggests the next steps.`,
		Example: `  coordinator job submit photos --out model.safetensors
  coordinator job submit examples/lenet.yaml --lr 0.05 --seed 7 --watch
  coordinator job submit examples/lenet.yaml --dry-run`,
		Args: f.takeArgument,
		RunE: func(c *cobra.Command, _ []string) error { return f.run(c, r) },
	}
	f.job.Flags(c.Flags())
	inputs.ParentFlags(c)
	explainFlagsOfTrain(c)
	c.Flags().StringVar(&f.sweep, "sweep", "", "run the hyperparameter search in this sweep file; --out saves its winner")
	help.JobFile.Add(c.Flags(), "sweep")
	c.Flags().StringVar(&f.out, "out", "", "wait, and save the model to this safetensors file, with a report beside it")
	c.Flags().StringVar(&f.imageList, "image-list", "", "write each image's label and split to this CSV file")
	help.Output.Add(c.Flags(), "image-list")
	outfile.Flag(c)
	f.attach(c, "print the job's settings, and submit nothing", "follow the job until it ends")
	help.Common(c, "data", "pretrained", "effort", "model", "epochs", "batch", "lr", "out", "watch", "dry-run", "set", "addr")
	return c
}

// takeArgument reads a data set as `train` does, and a job file or a run as the value of --job. Unlike
// `train`, the command needs an argument or a setting, because the default job would occupy a cluster that others share.
func (f *jobFlags) takeArgument(c *cobra.Command, args []string) error {
	switch {
	case len(args) == 0 && (f.job.File != "" || f.sweep != "" || len(f.job.Overrides()) > 0):
		return nil
	case len(args) != 1 || args[0] == "":
		return fmt.Errorf("%d arguments: want one folder of images, one job file such as examples/lenet.yaml, or flags such as --model lenet", len(args))
	case !inputs.IsJobFile(args[0]) && !runs.Resumable(args[0]):
		return f.job.TakeData(args[0])
	case f.job.File != "":
		return fmt.Errorf("%s and --job both name a job file: leave one out", platform.Quote(args[0]))
	}
	f.job.File = args[0]
	if runs.Resumable(args[0]) {
		f.job.File = filepath.Join(args[0], rundir.JobFile)
	}
	return nil
}

func (f *jobFlags) run(c *cobra.Command, r *remote.Flags) error {
	if f.sweep != "" {
		return f.runSweep(c, r)
	}
	file, err := f.job.Read()
	if err != nil {
		return err
	}
	d, err := f.claimOut(c, f.job.File, file)
	if err != nil {
		return err
	}
	if d != nil {
		c.SetContext(prepare.StoringPrecedent(c.Context(), &d.prepared))
	}
	in, err := f.open(c, r, file)
	defer f.notes.Close()
	if err != nil {
		return err
	}
	if d != nil {
		if err := d.model.Expect(outfile.ResultOf(in.Recipe)); err != nil {
			return err
		}
		d.job = in
		if f.output != cli.JSON {
			d.flags = &f.job
		}
	}
	f.notes.Print(allNotes)
	if f.dryRun {
		return inputs.PrintDryRun(c.OutOrStdout(), f.output, in, 0)
	}
	return r.WithProgress(c, func(cl *client.Client) error {
		s, err := cl.Submit(c.Context(), in.Submission(strings.ToLower(rand.Text()), cli.UserName()))
		if err != nil {
			return err
		}
		if err := f.show(c, r, cl, in, s); err != nil || d == nil {
			return err
		}
		return d.deliver(c, cl, s.GetJob())
	})
}

// claimOut returns nil without --out. path is that of the job file or the sweep file.
func (f *jobFlags) claimOut(c *cobra.Command, path string, file job.File) (*delivery, error) {
	if !c.Flags().Changed("out") {
		return nil, nil
	}
	f.watching = true
	return claimDelivery(c, f.out, path, file)
}

// open prepares the job, and writes the list of its images if that is wanted. Close f.notes afterwards.
func (f *jobFlags) open(c *cobra.Command, r *remote.Flags, file job.File) (prepare.Job, error) {
	o := f.opener(c, r)
	if !c.Flags().Changed("image-list") {
		return o.Job(c.Context(), file)
	}
	list, err := outfile.Claim(c, f.imageList, outfile.ImageList, f.job.File, file.Data.Dir, file.Data.Table.Path)
	if err != nil {
		return prepare.Job{}, err
	}
	in, err := o.Job(c.Context(), file)
	if err != nil {
		return in, err
	}
	list.DerivedFrom(prepare.Sources(in.File)...)
	return in, list.Fill(func(to *os.File) error { return in.WriteImages(c.Context(), to) })
}

// allNotes says how to see all notes of a job for a cluster.
const allNotes = "--dry-run shows all"

// opener returns the opener of jobs for a cluster, which can name its data sets. Close f.notes afterwards.
func (f *submitFlags) opener(c *cobra.Command, r *remote.Flags) prepare.Opener {
	o := inputs.Opener(c, r)
	o.ClusterData, f.notes = true, cli.NewBriefing(c)
	if !f.dryRun {
		o.Notify = f.notes.Tell
	}
	return o
}

// show reports on a job that was just submitted, and follows it if that is wanted.
func (f *jobFlags) show(c *cobra.Command, r *remote.Flags, cl *client.Client, in prepare.Job, s *api.JobStatus) error {
	notes := cli.Printer{To: c.ErrOrStderr()}
	if fleet, err := cl.Cluster(c.Context()); err == nil { // the job is submitted in any case
		cli.Warn(c, WorkerWarnings(in.File, in.Recipe, fleet)...)
	}
	if !f.watching {
		f.foresee(in)
	}
	about := runs.AboutSet(in.Set)
	notes.Printf("data %s\n", about)
	cli.PrintChoice(&notes, runs.ModelChoiceOf(in.Choice))
	if f.watching {
		notes.Printf("job %s\n", s.GetJob())
	}
	if n := len(in.Folds); n > 0 {
		cli.Note(c, fmt.Sprintf("the jobs %s to %s train its folds", job.FoldID(s.GetJob(), 0), job.FoldID(s.GetJob(), n-1)))
	}
	model := result{id: s.GetJob()}
	if f.out != "" {
		model = savedAs(c, s.GetJob(), f.out)
	}
	switch {
	case notes.Err != nil:
		return notes.Err
	case f.watching:
		return watch(c, r, cl, model, f.output, &f.reporters, about.TestSource)
	case f.output == cli.JSON:
		return showStatus(c, cl, f.output, s, about, "", nil, nil)
	}
	if _, err := fmt.Fprintln(c.OutOrStdout(), s.GetJob()); err != nil {
		return err
	}
	_, err := fmt.Fprintf(c.ErrOrStderr(), "follow it with `%s`\n", model.watchCommand(c))
	return err
}

// foresee prints the cautions that are known before the training, for a command that ends without a result.
func (f *submitFlags) foresee(in prepare.Job) {
	for _, n := range cautions.Foreseen(in.File, in.Recipe, in.Set) {
		f.notes.Tell(n)
	}
}

// WorkerWarnings returns warnings about a job that would waste the workers that are in service.
func WorkerWarnings(file job.File, r job.Recipe, s *api.ClusterStatus) []string {
	workers := lists.Where(s.GetWorkers(), apitext.InService)
	n := len(workers)
	if file.Workers.Max > 0 {
		n = min(n, file.Workers.Max)
	}
	cores := 1
	for _, w := range workers {
		cores = max(cores, int(w.GetThreads()))
	}
	all := file.WorkerWarnings(n)
	if warning := advice.ForMachines(file, r, n, cores); warning != "" {
		all = append(all, warning)
	}
	return all
}
