// Package distributed runs `train --distributed`: an engine such as Slurm or Kubernetes starts the
// same command as several tasks, and they train one run in a folder that all of them see.
//
// One task is the owner. It has claimed the folder, runs package train in it, and prints. The others
// are guests. They find the owner's addresses in its claim, and prove with the folder's key that they
// belong to the run. Each guest runs workers, and on the owner's request a replica of the parameter
// server in a temporary folder. Only the owner's command determines the run, so a guest whose own
// command asks for another run exits with an error.
//
// The replica in the run's folder is the only one that outlasts an allocation. If the owner dies, the
// other two keep the job running, and a guest claims the folder and opens that replica again. If they
// have no majority, it continues alone from the folder's newest checkpoint.
//
// The tasks use no token, because it would lie in the same folder as the key, with the same
// permissions.
//
// Package launcher reads the variables of a launcher such as srun, and chooses the task that
// prints an error. lead.go opens the folder's replica, at a new address after a change of owner.
package distributed

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"convoy/cmd/internal/cli/launcher"
	"convoy/internal/formats/rundir"
	"convoy/internal/runs"
	"convoy/internal/runs/protected"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
	"convoy/keys"
	"convoy/nn"
	"convoy/train"
)

// Options describe a task.
type Options struct {
	Task launcher.Task
	Dir  string // the run's folder
	Host string // the address to listen on; "" means all interfaces
	// Workers, Threads, Device and FeatureMemory are as in train.Options, for each task.
	Workers, Threads int
	Device           nn.Device
	FeatureMemory    int64
	// Say prints a line for the user.
	Say func(string)
	// Train trains the run if this task becomes the owner, and prints the result. It must pass its
	// options to share last. It may be called again after it has failed.
	Train func(ctx context.Context, share func(*train.Options)) error
	// CheckRun returns an error if the run that another task has begun in the folder is not the one that
	// this task's command asks for. A guest calls it before it computes, or before it reports success.
	CheckRun func(ctx context.Context) error
}

// process is a task while it runs.
type process struct {
	Options
	claims claims
	ring   *keys.Ring // nil until the folder's key was needed
	guest  guest

	checked bool   // CheckRun has accepted the run
	met     bool   // a task of this allocation has claimed the folder
	route   string // this node's address on the way to another node, "" if unknown
}

// Run takes part in the run until it ends, and returns the owner's result. Cancelling ctx saves the
// step if this task is the owner. A guest waits for that, or leaves if the owner goes on.
func Run(ctx context.Context, o Options) (err error) {
	p := &process{Options: o, claims: claims(rundir.TasksMark(o.Dir))}
	if err := prepareFolder(o.Dir); err != nil {
		return o.Task.Explain(err)
	}
	removeDeadReplicas(o.Task)
	p.guest.process = p
	defer func() {
		if left := p.guest.close(); left != nil {
			o.Say(fmt.Sprintf("warning: %v: %v", o.Task, left))
		}
	}()
	for {
		m, err := p.meet(ctx)
		var end *launcher.Outcome
		switch {
		case err != nil:
			return o.Task.Explain(err)
		case m.owns:
			if err := p.own(ctx, m); !errors.Is(err, errReplaced) {
				return o.Task.Linger(err)
			}
		case m.link != nil:
			if end, err = p.follow(ctx, m.link, m.Owner); err != nil {
				return o.Task.Explain(err)
			}
		default:
			end = m.End
		}
		if end != nil && end.Err() == nil { // a short run may have ended before this task could take part
			return o.Task.Explain(p.checkRun(ctx))
		}
		if end != nil && (!end.Interrupted() || ctx.Err() != nil) {
			return o.Task.ReferTo(m.Owner.Number, end)
		}
	}
}

// checkRun calls CheckRun until that has accepted the run once.
func (p *process) checkRun(ctx context.Context) (err error) {
	if !p.checked {
		err = p.CheckRun(ctx)
		p.checked = err == nil
	}
	return err
}

// prepareFolder makes the place where the tasks meet. All tasks call it at the same time, so a new
// folder may have that place, or its first half.
func prepareFolder(dir string) error {
	if err := protected.CheckFolder(dir); err != nil {
		return err
	}
	entries, _ := os.ReadDir(dir) // making it says what is wrong
	if begun := len(entries) == 1 && entries[0].Name() == rundir.Tasks; len(entries) > 0 && !begun && !rundir.IsDistributed(dir) && !runs.Resumable(dir) {
		return failure.Usagef("--out %s: the folder has files, but no run: name one that is new or empty", platform.Quote(dir))
	}
	err := os.MkdirAll(dir, 0o777)
	if err == nil {
		err = os.MkdirAll(rundir.TasksMark(dir), 0o700)
	}
	if err != nil {
		return failure.Usagef("folder for the run: %w: name one with --out that all nodes can write", err)
	}
	return nil
}

// key returns the key in the run's folder, or nil if this node cannot read it yet.
func (p *process) key() *keys.Ring {
	if p.ring == nil {
		_, _ = os.ReadDir(p.Dir) // an NFS client forgets that the key was missing
		p.ring, _ = keys.Open(filepath.Join(p.Dir, rundir.Key))
	}
	return p.ring
}
