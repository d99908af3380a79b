package jobcmd

import (
	"cmp"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"convoy/client"
	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/inputs"
	"convoy/cmd/internal/cli/nextsteps"
	"convoy/cmd/internal/cli/outfile"
	"convoy/cmd/internal/cli/remote"
	"convoy/internal/formats/rundir"
	"convoy/internal/numeric/threads"
	"convoy/internal/prepare"
	"convoy/internal/prepare/resolve"
	"convoy/internal/runs"
	"convoy/internal/text/printable"
	"convoy/internal/web"
	"convoy/job"
)

// A delivery is what `job submit --out` gives once its job has finished: the model, the report beside it, and
// the next steps. It names the files on stderr, since stdout has the job's status.
type delivery struct {
	model    *outfile.File
	suspects suspectFiles

	job      prepare.Job
	prepared resolve.ReferenceJob
	flags    *inputs.Job // nil if no next steps are wanted
}

// claimDelivery claims the files before the job is prepared, so that a wrong path costs no training.
func claimDelivery(c *cobra.Command, path, jobFile string, file job.File) (d *delivery, err error) {
	d = &delivery{}
	d.model, err = outfile.Claim(c, path, outfile.Checkpoint, jobFile, file.Weights.From, file.Data.Dir)
	if crossValidates := file.Data.Folds > 0 && file.Schedule.Start == (job.Start{}); err == nil && crossValidates {
		d.suspects, err = claimSuspects(c, d.model)
	}
	return d, err
}

// deliver writes the files of a finished job.
func (d *delivery) deliver(c *cobra.Command, cl *client.Client, id string) error {
	ctx := c.Context()
	d.suspects.sources = prepare.Sources(d.job.File)
	s, err := cl.Status(ctx, id)
	if err == nil {
		_, err = writeModel(c, runs.RunOf(ctx, cl, s), false, d.model)
	}
	if err == nil {
		err = d.suspects.deliver(c, cl, s)
	}
	if err != nil {
		return savedAs(c, id, d.model.Path).undelivered(c, err)
	}
	if _, err := fmt.Fprintf(c.ErrOrStderr(), "model %s\n", printable.Text(d.model.Path)); err != nil || outfile.IsStream(c, d.model.Path) {
		return err
	}
	h, _ := heldOut(ctx, c, cl, s) // the wait for the job has reported a failure
	s, j := reviewed(ctx, cl, s, h)
	d.report(c, cl, j)
	if d.flags == nil {
		return nil
	}
	out := cli.Printer{To: c.OutOrStdout()}
	nextsteps.Training{
		Name: id, Flags: d.flags, Prepared: d.prepared, Data: runs.AboutSet(d.job.Set), ChoseNetwork: runs.ModelChoiceIn(s) != nil,
		Cluster: &nextsteps.OnCluster{Record: d.job.File, Recipe: d.job.Recipe, Model: d.model.Path, Connection: remote.Given(c)},
		Scores:  cmp.Or(s.GetValidation(), s.Test()), CrossValidation: j.CrossValidation,
		Advice: j.Advice, Cautions: j.Cautions, HasThreshold: d.job.Recipe.Decision.WantsThreshold(),
	}.Print(ctx, &out)
	return out.Err
}

// report writes the job's report beside its model. A failure is only a note, because the model is saved.
func (d *delivery) report(c *cobra.Command, cl *client.Client, j runs.StatusJSON) {
	path := strings.TrimSuffix(d.model.Path, filepath.Ext(d.model.Path)) + "-" + rundir.Report
	file, err := outfile.Claim(c, path, outfile.Report)
	var content []byte
	if err == nil {
		file.DerivedFrom(prepare.Sources(d.job.File)...)
		content, err = web.ResultReport(c.Context(), cl, j.Job, j.Cautions, threads.Cores())
	}
	if err == nil {
		err = file.Write(content)
	}
	if err != nil {
		cli.Note(c, fmt.Sprintf("the report was not written: %v; `%s` writes one", err, remote.Command(c, "job", "report", j.Job, "-o", rundir.Report)))
		return
	}
	_, _ = fmt.Fprintf(c.ErrOrStderr(), "report %s\n", printable.Text(path)) // the file matters more
}
