// Package traincmd has `coordinator train`: its flags and what it prints.
package traincmd

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"convoy/internal/cli"
	"convoy/internal/cli/page"
	"convoy/internal/cluster/failpoint"
	"convoy/internal/jobs/source"
	"convoy/internal/runs"
	"convoy/internal/runs/rundir"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
	"convoy/job"
)

// defaultJob is the job that `train` runs without flags.
const defaultJob = "model: lenet-relu\ndata: digits\n"

// trainFlags are the flags of `train` that are not part of the job file.
type trainFlags struct {
	web             bool
	http            page.Flags
	page            *page.Personal // opened from web and http; nil without them
	jobFile, sweep  string
	sets            []string
	settings        []*setting
	workers         int
	threads         int
	out, resume     string
	withoutProgress bool
	output          cli.Output
	monitor         *monitoring
}

func Command() *cobra.Command {
	f := trainFlags{settings: settings(), monitor: &monitoring{}}
	c := &cobra.Command{
		Use:   "train",
		Short: "Train a network in this process",
		Long: `Trains a network in this process. It uses the same code as a cluster: a Raft log
with one voter, a parameter server and one or more workers. Without flags it
trains lenet-relu on the built-in data set digits. Progress goes to stderr and
the result to stdout. The folder of the run has everything that is needed to
resume it. Ctrl-C saves the current step and exits; pressing it again exits
immediately. The bits of the model depend only on the recipe: neither --workers
nor --threads changes them.`,
		Example: `  coordinator train
  coordinator train --data photos --resize 64 --epochs 10
  coordinator train --model resnet18 --weights resnet18.pt --data photos
  coordinator train --workers 4 --out runs/four -o json
  coordinator train --sweep examples/sweep.yaml
  coordinator train --resume runs/four`,
		Args: noTrainArgument,
		RunE: func(c *cobra.Command, _ []string) error { return train(c, f) },
	}
	addSettings(c.Flags(), f.settings)
	c.Flags().StringVar(&f.jobFile, "job", "", "read a job file first; other flags override it")
	c.Flags().StringVar(&f.sweep, "sweep", "", "run all trials of this sweep file, by default with a worker for each core")
	c.Flags().StringArrayVar(&f.sets, "set", nil, "override a key of the job file, KEY=VALUE; may be given several times")
	c.Flags().IntVar(&f.workers, "workers", 1, "workers in this process")
	c.Flags().IntVar(&f.threads, "threads", 0, "threads of each worker (default: the cores divided by the workers)")
	c.Flags().StringVar(&f.out, "out", "", "folder for the run, new or empty (default runs/NAME-N)")
	c.Flags().StringVar(&f.resume, "resume", "", "resume the run in this folder")
	c.Flags().BoolVar(&f.withoutProgress, "no-progress", false, "show no progress")
	c.Flags().BoolVar(&f.web, "web", false, "serve a live page on this machine, and print its links; --http implies it")
	f.http.Flags(c.Flags())
	f.output.Flag(c)
	f.monitor.attach(c)
	return c
}

// noTrainArgument rejects arguments, and names the flag that was probably meant.
func noTrainArgument(_ *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	flag := "--data"
	info, err := os.Stat(args[0])
	switch {
	case err == nil && runs.Resumable(args[0]):
		flag = "--resume"
	case slices.Contains([]string{".yaml", ".yml", ".json"}, strings.ToLower(filepath.Ext(args[0]))):
		flag = "--job"
	case err != nil || !info.IsDir():
		return fmt.Errorf("%s is not a flag: train takes only flags, such as --model lenet5", platform.Quote(args[0]))
	}
	return fmt.Errorf("%s needs its flag: %s", platform.Quote(args[0]), platform.Command(flag, args[0]))
}

func train(c *cobra.Command, f trainFlags) error {
	if f.workers < 1 || f.threads < 0 {
		return failure.Usagef("--workers %d --threads %d: want at least 1 worker, and 0 threads (the default) or more", f.workers, f.threads)
	}
	if err := failure.Usage(failpoint.Arm(os.Getenv(failpoint.Variable))); err != nil {
		return err
	}
	if filepath.Base(f.resume) == rundir.JobFile { // it stands for its run
		f.resume = filepath.Dir(f.resume)
	}
	if f.web || f.http.Fixed() {
		var err error
		if f.page, err = f.http.OpenPersonal(nil); err != nil {
			return err
		}
		defer f.page.Close()
	}
	if f.sweep != "" || f.resume != "" && rundir.IsSweep(f.resume) {
		return f.trainSweep(c)
	}
	r, err := f.plan(c)
	if err != nil {
		return err
	}
	if f.resume != "" {
		done, err := printFinished(c, r)
		if done {
			f.monitor.Incomplete = f.monitor.Board.ExportFolder(c.Context(), r.dir)
		}
		if done || err != nil {
			return err
		}
	}
	return r.diskFull(r.run(c))
}

// threadsEach returns the threads of each worker.
func (f trainFlags) threadsEach() int { return cmp.Or(f.threads, runtime.GOMAXPROCS(0)/f.workers, 1) }

// trainRun is one training run in this process.
type trainRun struct {
	file    job.File
	about   runs.DataJSON
	opened  source.Job // until it is submitted
	dir     string     // "" means a new folder in runs/
	resumed bool
	workers int
	threads int // of each worker
	show    bool
	page    *page.Personal // may be nil
	output  cli.Output
	monitor *monitoring
}

// plan checks the flags and finds the folder. It writes nothing, unless the job continues
// another one.
func (f trainFlags) plan(c *cobra.Command) (*trainRun, error) {
	r := &trainRun{workers: f.workers, threads: f.threadsEach(), show: !f.withoutProgress, page: f.page, output: f.output, monitor: f.monitor}
	given := f.given(c.Flags())
	if continued, err := f.planContinued(c, r, given); continued || err != nil {
		return r, err
	}
	if f.resume != "" {
		r.dir, r.resumed = f.resume, true
		return r, f.planResume(r, given)
	}
	var err error
	if f.jobFile != "" {
		r.file, err = source.ReadJobFile(f.jobFile, given)
	} else {
		r.file, err = job.Parse([]byte(defaultJob), "command line", given...)
	}
	if err != nil {
		return nil, failure.Usage(err)
	}
	if f.workers < r.file.Workers.Min {
		return nil, failure.Usagef("--workers %d: the job file asks for at least %d (workers.min)", f.workers, r.file.Workers.Min)
	}
	r.dir = f.out
	return r, checkFree(f.out)
}
