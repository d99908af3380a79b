package traincmd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"convoy/checkpoint"
	"convoy/internal/formats/rundir"
	"convoy/internal/runs"
	"convoy/internal/system/bounded"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
	"convoy/train"
)

// trainOrRepeat is train for a parent, whose user runs a notebook's cell again and again. If the
// folder of --out has the run that is asked for, it continues that run or prints its result.
func (f *trainFlags) trainOrRepeat(c *cobra.Command, o train.Options, share func(*train.Options)) error {
	ctx := c.Context()
	asked, err := f.request()
	if err != nil {
		return err
	}
	asked.sameData = true
	if f.resume != "" {
		about, _ := checkpoint.About(rundir.LastState(f.resume)) // training says what is wrong
		asked.mark += about.Digest.String()
	}
	if f.out == "" || !runs.Resumable(f.out) {
		err := f.train(ctx, c, o, share)
		// The record of a run that continues another does not tell what was asked for.
		if dir := f.monitor.dir; f.resume != "" && dir != "" && dir != f.resume {
			err = errors.Join(err, writeMark(dir, asked.mark))
		}
		return err
	}
	if err := asked.checkSame(ctx, c, f.out); err != nil {
		return err
	}
	again := trainFlags{resume: f.out, output: f.output, monitor: f.monitor}
	o.Dir = ""
	return again.train(ctx, c, o, share)
}

// checkSame returns an error unless dir has the run that is asked for.
func (r request) checkSame(ctx context.Context, c *cobra.Command, dir string) error {
	if last, _ := bounded.ReadFile(markFile(dir), bounded.Small); r.file == nil && r.sweep == nil && r.mark == string(last) {
		return nil
	}
	differences, err := r.differences(ctx, c, dir)
	if err != nil || len(differences) == 0 {
		return err
	}
	return failure.Usagef("%s has another run (%s): name another folder, or delete this one", platform.Quote(dir), strings.Join(differences, "; "))
}

func writeMark(dir, mark string) error {
	if err := os.MkdirAll(filepath.Dir(markFile(dir)), 0o700); err != nil {
		return fmt.Errorf("record the request: %w", err)
	}
	return platform.WriteFile(markFile(dir), []byte(mark), 0o600)
}
