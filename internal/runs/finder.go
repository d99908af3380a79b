package runs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"

	"convoy/api"
	"convoy/client"
	"convoy/internal/formats/rundir"
	"convoy/internal/job/query"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
)

// A Finder turns names into runs. A name is
//
//   - the folder of a run, a trial or a sweep, a file in one, a checkpoint or a ledger's file;
//   - or else a cluster's job or sweep: its ID, the beginning of it, or its name.
//
// It connects to the cluster only for the second kind. Close it when its runs are not needed any
// more.
type Finder struct {
	Dial func() (*client.Client, error) // called at most once; the caller closes the client
	Note func(text string)              // gets findings that are not errors

	client    *client.Client
	downloads string // a temporary folder, or ""
}

// Close removes the downloads.
func (f *Finder) Close() error { return os.RemoveAll(f.downloads) }

// Run returns the run that a name means. A sweep means its winner.
func (f *Finder) Run(ctx context.Context, name string) (Run, error) {
	return find(f, name, func() (Run, error) { return f.runOnDisk(ctx, name) }, func(cl *client.Client) (Run, error) {
		s, err := cl.Status(ctx, name)
		if r := f.sweepInstead(ctx, name, err); r != nil {
			if name, err = f.winner(r); err == nil {
				s, err = cl.Status(ctx, name)
			}
		}
		if err != nil {
			return nil, err
		}
		return &clusterJob{f, s}, nil
	})
}

// sweepInstead returns the cluster's sweep that a name means, if the search for a job has ended
// with an error. It is nil if the name also fits other jobs than the sweep's trials.
func (f *Finder) sweepInstead(ctx context.Context, name string, search error) *api.SweepRecord {
	if !NotFound(search) || !query.Literal(name) {
		return nil
	}
	r, err := f.client.Sweep(ctx, name)
	if err != nil || r.Sweep != name && slices.ContainsFunc([]string{"name=" + name, "job=" + name + "*"}, func(fits string) bool {
		_, others, err := f.client.Search(ctx, client.Query{Where: []string{fits, "sweep!=" + r.Sweep}, Limit: 1})
		return err != nil || others > 0
	}) {
		return nil
	}
	return r
}

// Runs returns all runs that names mean, each once and oldest first. A sweep means its trials, and
// any other folder the runs in and below it. It notes damaged runs, and fails only if all are.
func (f *Finder) Runs(ctx context.Context, names ...string) (list []Listed, err error) {
	found := newScanner()
	for _, name := range names {
		jobs, err := find(f, name, func() ([]*api.JobStatus, error) { return nil, found.add(ctx, name) }, func(cl *client.Client) ([]*api.JobStatus, error) {
			s, err := cl.Status(ctx, name)
			if r := f.sweepInstead(ctx, name, err); r != nil {
				trials, _, err := cl.Search(ctx, client.Query{Where: []string{"sweep=" + r.Sweep}})
				return trials, err
			}
			return []*api.JobStatus{s}, err
		})
		if err != nil {
			return nil, err
		}
		for _, s := range jobs {
			if !slices.ContainsFunc(list, func(l Listed) bool { return l.Status.Job == s.Job }) {
				list = append(list, Listed{&clusterJob{f, s}, s})
			}
		}
	}
	list = found.read(list)
	return list, cmp.Or(f.leaveOut(found.damaged, len(list), names...), ctx.Err())
}

// Sweep returns the sweep that a name means, and the source that has it. A trial means its sweep.
func (f *Finder) Sweep(ctx context.Context, name string) (from Reader, r *api.SweepRecord, err error) {
	r, err = find(f, name, func() (*api.SweepRecord, error) {
		dir := filepath.Clean(name)
		if !rundir.IsSweep(dir) && (trialAt(dir) != nil || rundir.Exists(dir) && !IsFolder(dir)) {
			dir = filepath.Dir(dir)
		}
		if !rundir.IsSweep(dir) {
			return nil, failure.Usagef("%s is not the folder of a sweep: name one that `coordinator train --sweep` made", platform.Quote(name))
		}
		from = NewFolders(dir)
		return from.Sweep(ctx, dir)
	}, func(cl *client.Client) (*api.SweepRecord, error) {
		from = cl
		return f.clusterSweep(ctx, name)
	})
	return from, r, err
}

func (f *Finder) clusterSweep(ctx context.Context, name string) (*api.SweepRecord, error) {
	r, err := f.client.Sweep(ctx, name)
	if NotFound(err) {
		if s, _ := f.client.Status(ctx, name); s.GetSweep() != "" {
			return f.client.Sweep(ctx, s.Sweep)
		}
	}
	return r, err
}

// Sweeps returns the sweeps that names mean, newest first. A folder means those in and below it.
// It notes damaged sweeps, and fails only if all are.
func (f *Finder) Sweeps(ctx context.Context, names ...string) (all []*api.SweepSummary, err error) {
	found, dirs := newScanner(), []string{}
	for _, name := range names {
		r, err := find(f, name, func() (*api.SweepRecord, error) {
			dirs = append(dirs, name)
			return nil, found.add(ctx, name)
		}, func(*client.Client) (*api.SweepRecord, error) { return f.clusterSweep(ctx, name) })
		if err != nil {
			return nil, err
		}
		if r != nil {
			all = append(all, query.Summary(r))
		}
	}
	for s, err := range NewFolders(dirs...).Sweeps(ctx) {
		if !found.failed(s.GetRecord().GetSweep(), err) {
			all = append(all, s)
		}
	}
	slices.SortStableFunc(all, func(a, b *api.SweepSummary) int {
		return cmp.Compare(b.Record.SubmittedUnixNanos, a.Record.SubmittedUnixNanos)
	})
	return all, f.leaveOut(found.damaged, len(all), names...)
}

// leaveOut reports the damaged entries, and fails if none is intact.
func (f *Finder) leaveOut(damaged []error, whole int, names ...string) error {
	for _, err := range damaged {
		f.Note(err.Error())
	}
	if whole == 0 && len(damaged) > 0 {
		return failure.Usagef("no run in %s can be read: restore the files named above", platform.Command(names...))
	}
	return nil
}

// fileEndings are those of weights. A job's name may have dots, but not these.
var fileEndings = []string{".safetensors", ".pt", ".pth", ".th", ".bin", ".ckpt", ".tar", ".params", ".onnx"}

// IsPath reports whether a name cannot be a cluster's job or sweep.
func IsPath(name string) bool {
	return strings.ContainsAny(name, "/"+string(filepath.Separator)) || strings.HasPrefix(name, ".") || slices.Contains(fileEndings, filepath.Ext(name))
}

// find decides between the disk and the cluster. A folder or file without runs, such as a data
// set, does not hide a job of the same name.
func find[T any](f *Finder, name string, onDisk func() (T, error), inCluster func(*client.Client) (T, error)) (found T, err error) {
	if IsPath(name) || rundir.Exists(name) && hasRuns(name) {
		return onDisk()
	}
	if f.client == nil {
		f.client, err = f.Dial()
	}
	if err == nil {
		found, err = inCluster(f.client)
	}
	if rundir.Exists(name) && NotInCluster(err) {
		return onDisk()
	}
	return found, err
}

// winner returns the ID of a sweep's winner.
func (f *Finder) winner(r *api.SweepRecord) (string, error) {
	if n := int(r.Winner); n > 0 && n <= len(r.Trials) {
		f.Note(fmt.Sprintf("%s is a sweep: using its winner, %s", platform.Quote(r.Sweep), platform.Quote(r.Trials[n-1].Job)))
		return r.Trials[n-1].Job, nil
	}
	name := platform.Operand(r.Sweep)
	why := fmt.Sprintf("has no winner yet: wait for it with `%s`, or", platform.Coordinator("job", "sweep", "watch", name))
	if r.Ended {
		why = "ended without a winner:"
	}
	return "", failure.Usagef("sweep %s %s name one of the trials that `%s` shows", platform.Quote(r.Sweep), why, platform.Coordinator("job", "list", name))
}

// download returns a path in the temporary folder.
func (f *Finder) download(name string) (_ string, err error) {
	if f.downloads == "" {
		if f.downloads, err = os.MkdirTemp("", "convoy-model-"); err != nil {
			return "", fmt.Errorf("folder for the checkpoint: %w: set TMPDIR to one that can be written", err)
		}
	}
	return filepath.Join(f.downloads, name), nil
}

// NotFound reports whether a Reader has answered that something does not exist.
func NotFound(err error) bool {
	answer, ok := errors.AsType[*client.Error](err)
	return ok && answer.Code == codes.NotFound
}

// NotInCluster reports whether a call has failed because there is no cluster, or nothing of the
// given name in it.
func NotInCluster(err error) bool {
	return NotFound(err) || client.BadInput(err) || errors.As(err, new(*client.UnreachableError))
}
