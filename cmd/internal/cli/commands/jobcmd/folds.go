package jobcmd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"convoy/api"
	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/outfile"
	"convoy/cmd/internal/cli/progress"
	"convoy/internal/evaluate"
	"convoy/internal/evaluate/crossval"
	"convoy/internal/formats/rundir"
	"convoy/internal/prepare"
	"convoy/internal/runs"
	"convoy/internal/system/bounded"
	"convoy/internal/system/platform"
	"convoy/internal/text"
	"convoy/internal/text/printable"
)

// statusPatience is how long `job status` waits for a cluster to evaluate the folds.
const statusPatience = 20 * time.Second

// heldOut is runs.HeldOut with a meter.
func heldOut(ctx context.Context, c *cobra.Command, from runs.Reader, s *api.JobStatus) (*crossval.HeldOut, error) {
	meter := progress.NewStages(c)
	defer meter.Close()
	return runs.HeldOut(ctx, from, s, func(done, total int) {
		meter.Show("predicting the held-out images", "folds", int64(done), int64(total))
	})
}

// heldOutSoon is heldOut, but returns nil with a note if the cluster does not give them soon.
func heldOutSoon(c *cobra.Command, from runs.Reader, s *api.JobStatus) *crossval.HeldOut {
	ctx, cancel := context.WithTimeout(c.Context(), statusPatience)
	defer cancel()
	h, err := heldOut(ctx, c, from, s)
	switch {
	case err != nil && ctx.Err() != nil:
		cli.Note(c, fmt.Sprintf("the folds are not evaluated yet: wait for them with `%s`", platform.Coordinator("job", "watch", s.GetJob())))
	case err != nil:
		cli.Note(c, "no result of the folds: "+err.Error())
	}
	return h
}

// pooledOf sums up held-out predictions, which may be nil. Only a run's folder has their files.
func pooledOf(ctx context.Context, from runs.Reader, s *api.JobStatus, h *crossval.HeldOut) *runs.CrossValidationJSON {
	pooled := runs.CrossValidationOf(h)
	if _, local := from.(*runs.Folders); local && h != nil {
		open, _ := prepare.Unconfirmed(ctx, s.GetJobFile(), h.Predictions().Suspects())
		pooled.Suspects = len(open)
		pooled.Locate(s.GetJob(), filepath.Join(s.GetJob(), rundir.Calibrated))
	}
	return pooled
}

// suspectFiles are the places for the table and the picture of a cross-validation.
type suspectFiles struct {
	table, picture *outfile.File // nil beside a stream
	sources        []string      // see outfile.File.DerivedFrom
}

// claimSuspects claims the files beside a model. A stream has none.
func claimSuspects(c *cobra.Command, model *outfile.File) (files suspectFiles, err error) {
	if outfile.IsStream(c, model.Path) {
		return files, nil
	}
	files.table, err = outfile.Claim(c, filepath.Join(filepath.Dir(model.Path), crossval.SuspectsTable), outfile.Suspects)
	if err != nil {
		return files, err
	}
	files.picture, err = outfile.Claim(c, filepath.Join(filepath.Dir(model.Path), crossval.SuspectsPicture), outfile.Picture)
	return files, err
}

// deliver writes the suspects of a cluster's finished cross-validation. It does nothing without files.
func (suspects suspectFiles) deliver(c *cobra.Command, from runs.Reader, s *api.JobStatus) error {
	if suspects.table == nil {
		return nil
	}
	h, err := heldOut(c.Context(), c, from, s)
	if err != nil {
		return err
	}
	return suspects.write(c, from, s, h)
}

func (suspects suspectFiles) write(c *cobra.Command, from runs.Reader, s *api.JobStatus, h *crossval.HeldOut) (err error) {
	scratch, err := os.MkdirTemp("", platform.TempPrefix)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(scratch)) }()
	open, kept := prepare.Unconfirmed(c.Context(), s.GetJobFile(), h.Predictions().Suspects())
	if err := evaluate.WriteSuspects(c.Context(), from, s, h, open, scratch); err != nil {
		return err
	}
	for _, f := range []*outfile.File{suspects.table, suspects.picture} {
		f.DerivedFrom(suspects.sources...)
		content, err := bounded.ReadFile(filepath.Join(scratch, filepath.Base(f.Path)), bounded.Large())
		if err == nil {
			err = f.Write(content)
		}
		if err != nil {
			return err
		}
	}
	cli.Note(c, fmt.Sprintf("the labels that may be wrong are in %s and %s", printable.Text(suspects.table.Path), printable.Text(suspects.picture.Path))+
		text.If(kept != nil, fmt.Sprintf(", without the %d that you have kept", len(kept))))
	return outfile.CopyLabels(c, filepath.Join(scratch, crossval.LabelTable), filepath.Join(filepath.Dir(suspects.table.Path), crossval.LabelTable), suspects.sources...)
}

// besideModel adds the suspects of a cluster's finished cross-validation to its downloaded model.
func besideModel(c *cobra.Command, run runs.Run, s *api.JobStatus, model *outfile.File) error {
	if _, is := runs.CrossValidated(s); !is || runs.AsLocal(run) != nil || s.GetPhase() != api.Phase_PHASE_FINISHED {
		return nil
	}
	suspects, err := claimSuspects(c, model)
	if err != nil {
		return err
	}
	suspects.sources = runs.Sources(run)
	return suspects.deliver(c, run.Reader(), s)
}
