package traincmd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/spf13/cobra"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"golang.org/x/sync/errgroup"

	"convoy/api"
	"convoy/client"
	"convoy/coordinator"
	"convoy/data"
	"convoy/internal/cli/follow"
	"convoy/internal/cli/inputs"
	"convoy/internal/cli/progress"
	"convoy/internal/jobs/source"
	"convoy/internal/runs"
	"convoy/internal/runs/rundir"
	"convoy/internal/system/failure"
	"convoy/internal/system/logs"
	"convoy/internal/system/platform"
	"convoy/internal/text/printable"
	"convoy/job"
	"convoy/models"
	"convoy/worker"
)

// ClusterName is the name of the cluster inside this process.
const ClusterName = "convoy"

// diskFull replaces the error of a full disk by one that says how to continue.
func (r *trainRun) diskFull(err error) error {
	if err == nil || r.dir == "" || !platform.Full(err) && !strings.Contains(err.Error(), syscall.ENOSPC.Error()) { // the second is how a coordinator's answer reports it
		return err
	}
	if !runs.Resumable(r.dir) {
		return fmt.Errorf("the disk of %s is full: free some space, remove the folder, and start the run again", platform.Quote(r.dir))
	}
	return fmt.Errorf("the disk of %s is full: free some space, and continue with `%s`", platform.Quote(r.dir), platform.Coordinator("train", "--resume", r.dir))
}

// run opens a coordinator in the run's folder and runs the job on it.
func (r *trainRun) run(c *cobra.Command) error {
	if !r.resumed { // a resumed run may have its data already
		var err error
		if r.opened, err = r.prepare(c); err != nil {
			return err
		}
	}
	for _, warning := range r.file.Warnings(r.workers) {
		if _, err := fmt.Fprintln(c.ErrOrStderr(), "warning:", warning); err != nil {
			return err
		}
	}
	var result *runs.Result
	err := r.withCluster(c, []job.File{r.file}, models.Need{}, func(ctx context.Context, cl *client.Client) (err error) {
		result, err = r.runJob(ctx, c, cl)
		return err
	})
	if err != nil {
		return err
	}
	return printResult(c.OutOrStdout(), r, *result)
}

// withCluster runs a cluster in the run's folder until do returns. An interrupt does not end
// do's context, so that do can still save the state of its jobs. files are the jobs', and
// need is the most that one of several needs.
func (r *trainRun) withCluster(c *cobra.Command, files []job.File, need models.Need, do func(context.Context, *client.Client) error) error {
	if r.page != nil {
		do = r.page.During(c, do)
	}
	log, closeLog, err := r.openLog()
	if err != nil {
		return err
	}
	r.monitor.Board.Within(r.dir)
	server, err := coordinator.Open(coordinator.Config{InProcess: true, Cluster: ClusterName, Dir: r.dir, Log: log, Metrics: r.monitor.metrics})
	if err != nil {
		return errors.Join(err, closeLog())
	}
	outer := c.Context()
	defer c.SetContext(outer)
	ctx, interrupt := context.WithCancelCause(outer)
	defer interrupt(nil)
	c.SetContext(ctx) // lost data ends the run like an interrupt, which saves its state
	sets := newRunData(outer, r, files, need, log, interrupt)
	err = r.serve(context.WithoutCancel(ctx), server, sets, log, do)
	if lost := (lostData{}); err != nil && errors.As(context.Cause(ctx), &lost) {
		err = lost
	}
	return errors.Join(err, sets.close(), closeLog())
}

// prepare opens the data of a new run and makes its folder.
func (r *trainRun) prepare(c *cobra.Command) (source.Job, error) {
	job, err := inputs.Opener(c, nil).Job(c.Context(), r.file)
	if err != nil {
		return job, err
	}
	if err := coordinator.CheckMemory(job.Recipe, r.workers); err != nil {
		return job, err
	}
	r.file, r.about = job.File, runs.AboutSet(job.Set)
	job.Set.DrawAhead() // while the coordinator starts
	if r.dir == "" {
		if r.dir, err = NewFolder(r.file.Name); err != nil {
			return job, err
		}
	}
	return job, nil
}

// openLog makes the run's folder and opens the log in it. Two processes may append to one
// log; the coordinator's lock protects everything else.
func (r *trainRun) openLog() (*zap.Logger, func() error, error) {
	if err := os.MkdirAll(r.dir, 0o755); err != nil {
		return nil, nil, failure.Usagef("folder for the run: %w: name one that can be written with --out", err)
	}
	f, err := os.OpenFile(filepath.Join(r.dir, rundir.Log), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o644)
	if err != nil {
		return nil, nil, failure.Usagef("folder for the run: %w: name one that can be written", err)
	}
	core := zapcore.NewCore(logs.JSON(), zapcore.Lock(f), zapcore.InfoLevel)
	return zap.New(core), f.Close, nil
}

// serve runs the server and the workers until do returns.
func (r *trainRun) serve(ctx context.Context, server *coordinator.Server, sets *runData, log *zap.Logger, do func(context.Context, *client.Client) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return server.Run(ctx) })
	cl, err := client.Dial(server.Addr(), client.Options{Dialer: server.Dial})
	if err != nil {
		cancel()
		return errors.Join(err, group.Wait())
	}
	for n := range r.workers {
		group.Go(func() error { return r.work(ctx, fmt.Sprintf("w%d", n+1), server, cl, sets, log) })
	}
	group.Go(func() error {
		defer cancel()
		return do(ctx, cl)
	})
	return errors.Join(group.Wait(), cl.Close())
}

// work runs one worker of this process.
func (r *trainRun) work(ctx context.Context, id string, server *coordinator.Server, cl *client.Client, sets *runData, log *zap.Logger) error {
	w, err := worker.New(worker.Config{
		ID: id, Cluster: ClusterName, Threads: r.threads, Beside: r.workers,
		Data:     sets.open,
		Carrier:  server.Carrier(),
		Replicas: cl.Connections,
		Log:      log.With(zap.String("worker", id)),
	})
	if err != nil {
		return err
	}
	return w.Run(ctx)
}

// runJob submits or resumes the job, follows it until it ends, and writes the model and the
// result. If c is interrupted, it pauses the job.
func (r *trainRun) runJob(ctx context.Context, c *cobra.Command, cl *client.Client) (*runs.Result, error) {
	watching, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(c.Context(), cancel)()
	status, err := r.submit(watching, c, cl)
	if err != nil {
		if c.Context().Err() != nil {
			err = r.interrupted(nil)
		}
		return nil, err
	}
	if err := r.announce(c, status); err != nil {
		return nil, err
	}
	var shown progress.Progress = progress.None{}
	if r.show {
		shown = progress.Patient(progress.New(c.ErrOrStderr()))
	}
	measured := &progress.Measured{Progress: shown}
	finish := r.monitor.FollowJob(ctx, cl, status.GetJob())
	last, err := follow.Job(watching, cl, status.GetJob(), measured)
	defer func() { finish(last) }() // the webhook's receiver finds the model written
	if c.Context().Err() != nil && ctx.Err() == nil {
		last, err = r.pause(ctx, cl, status.GetJob())
	}
	if err == nil {
		err = r.ending(last)
	}
	if err != nil {
		return nil, err
	}
	return r.finish(ctx, cl, last, &measured.Pace)
}

// announce prints the job, its data and its folder.
func (r *trainRun) announce(c *cobra.Command, s *api.JobStatus) error {
	if r.about == (runs.DataJSON{}) {
		r.about = r.recorded(s)
	}
	_, err := fmt.Fprintf(c.ErrOrStderr(), "data %s\njob %s, folder %s\n", r.about, s.GetJob(), printable.Text(r.dir))
	return err
}

// finish writes the model and the result of a job that has finished.
func (r *trainRun) finish(ctx context.Context, cl *client.Client, s *api.JobStatus, p *progress.Pace) (*runs.Result, error) {
	s, err := cl.Model(ctx, s.GetJob(), filepath.Join(r.dir, rundir.Model))
	if err == nil && s.GetBest() != nil {
		_, err = cl.BestModel(ctx, s.GetJob(), filepath.Join(r.dir, rundir.Best))
	}
	if err != nil {
		return nil, err
	}
	history, err := runs.HistoryOf(ctx, cl, s)
	if err != nil {
		return nil, err
	}
	res := resultOf(r, s, p, history)
	return &res, runs.WriteJSONFile(filepath.Join(r.dir, rundir.Result), res)
}

// submit resumes the folder's job, or submits it if the folder has none yet. A folder has one
// job, so the request ID can follow from the recipe.
func (r *trainRun) submit(ctx context.Context, c *cobra.Command, cl *client.Client) (*api.JobStatus, error) {
	job := r.opened
	r.opened = source.Job{}
	if r.resumed {
		jobs, err := cl.List(ctx)
		if err != nil {
			return nil, err
		}
		if len(jobs) > 0 {
			return r.resume(ctx, cl, jobs[len(jobs)-1])
		}
		if data.Builtin(r.file.Data.Name) {
			r.file.Data.Dir = "" // older releases wrote a folder that they did not read
		}
		if job, err = inputs.Opener(c, nil).Job(c.Context(), r.file); err != nil {
			return nil, err
		}
		r.about = runs.AboutSet(job.Set)
	}
	err := errors.Join(
		runs.WriteFile(filepath.Join(r.dir, rundir.JobFile), job.File.YAML()),
		runs.WriteJSONFile(filepath.Join(r.dir, rundir.About), r.about))
	if err != nil {
		return nil, err
	}
	defer release(job.Upload())
	return cl.Submit(ctx, client.Submission{
		RequestID: "train-" + job.Recipe.Hash().String()[:32], File: job.File.YAML(), Data: job.Upload(), Start: job.Start,
	})
}
