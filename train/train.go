// Package train trains networks in this process, as `coordinator train` does.
//
// [Run] trains a job, [Resume] continues a run, and [Sweep] and [ResumeSweep] search
// hyperparameters. They use the code of a cluster: a Raft log with one voter, a parameter server
// and one or more workers. So the model is bit-identical to that of any cluster, whatever the
// [Options]. [Prepare] makes a job ready for a cluster instead.
//
// Each run has a folder with all that is needed to resume it, and the command's `job` and `model`
// commands read that folder. Cancelling the context saves the current step, and the call then
// returns [ErrInterrupted]. The package prints nothing; see [Event].
package train

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"convoy/client"
	"convoy/internal/cluster/compute"
	"convoy/internal/coordinator"
	"convoy/internal/data/core"
	"convoy/internal/formats/rundir"
	"convoy/internal/notice"
	"convoy/internal/numeric/threads"
	"convoy/internal/prepare"
	"convoy/internal/runs"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
	"convoy/nn"
)

// Options say where and how a job is trained. None of them changes the model.
type Options struct {
	// Dir is the folder for a new run, which must be new or empty. The default is runs/NAME-N.
	Dir string
	// Workers is the number of workers. The default is 1, and for a sweep one for each core.
	Workers int
	// Threads is the number of threads of each worker. The default is the cores divided by the
	// workers.
	Threads int
	// Device, if not nil, is a GPU that computes the networks in place of the CPU. All workers share it. If a
	// network cannot run there, a [Note] says why, and the CPU computes it.
	Device nn.Device
	// FeatureMemory limits the bytes of the feature cache, in which the workers keep the outputs
	// of frozen first layers for later epochs. The default is 16 GiB, and a negative number
	// disables the cache. It takes at most half of the memory that the job leaves.
	FeatureMemory int64
	// FeatureCache is a folder in which those outputs also stay for later runs with the same frozen
	// layers and preparation, up to 16 GiB. Several processes can share it. By default they stay in
	// the run's folder until the call returns.
	FeatureCache string
	// Share, if not nil, lets workers of other machines join through this listener, always with TLS.
	// The event [Shared] has their token. The caller closes the listener if the call has not.
	Share net.Listener
	// Estimate makes a new run of one job estimate its duration first, by timing a few steps. The event [Estimated] has
	// the result.
	Estimate bool
	// Events receives the run's events, one at a time. The steps do not wait for it.
	Events func(Event)
	// Notices, if not nil, receives the notices of all weights, before the training starts. They then cause
	// no [Note] or [Warning]. The file notes.json in the run's folder has them too.
	Notices func(Notice)

	// Fetch is called if the job names a published data set, such as cifar10, that is not on this
	// machine. It downloads the set into dir, or declines by returning false. Nil declines.
	Fetch func(ctx context.Context, name, dir string) (bool, error)
	// PhotoCache is as in data.Options: a folder that keeps prepared photos for later calls.
	PhotoCache string
	// Cluster calls do with the client of a cluster. It is used if model.weights is not a path, to
	// take the weights of the job of that name. Nil means that there is no cluster.
	Cluster func(do func(*client.Client) error) error

	// Around lets a caller use the cluster inside this process, for example to read the ledger
	// during training. It must call train once, which returns when the model is written or the
	// step is saved. Its context outlasts that of the call.
	Around func(ctx context.Context, cl *client.Client, train func(context.Context) error) error
	// Configure may change the coordinator's settings before it starts. Unlike this package,
	// those can change from release to release.
	Configure func(*coordinator.Config)

	// wrapSource lets a test observe the shards that the workers read. It may be nil.
	wrapSource func(core.ExampleSource) core.ExampleSource
}

// The kinds of errors. Test for them with errors.Is. The messages are the command's, so their
// advice names its flags.
var (
	// ErrBadInput means that the job, its data, the options or the folder must be corrected.
	ErrBadInput = failure.ErrUsage
	// ErrInterrupted means that the context has ended. A run that has begun can be resumed.
	ErrInterrupted = failure.ErrInterrupted
	// ErrCancelled means that a client has cancelled the job or the sweep.
	ErrCancelled = failure.ErrCancelled
	// ErrDiskFull means that the folder's disk is full. A run that has begun can be resumed.
	ErrDiskFull = failure.ErrDiskFull
	// ErrUnreachable means that a download host or an object store does not answer. The same call may work later.
	ErrUnreachable = failure.ErrUnreachable
	// ErrDiverged means that the loss or the gradient was not finite.
	ErrDiverged = errors.New("diverged")
	// ErrNoWinner means that no trial of a sweep ran to its end.
	ErrNoWinner = runs.ErrNoWinner
)

// session is one call of this package.
type session struct {
	Options     // Dir is empty until the folder is made, unless the caller has named it
	source      prepare.Opener
	movedTo     string                         // the new place of a resumed run's set, or ""
	scores      *compute.EvaluationOutputCache // of the cluster's workers
	emitting    sync.Mutex
	seen        notice.Seen
	told        notice.List
	loop        epochLoop
	estimated   time.Duration    // 0 without an estimate
	preparation preparationTimer // emitting guards it
	// deviceNotes says why networks have left Options.Device. emitting guards it, because workers add to it.
	deviceNotes []string

	// othersMayJoin says that workers of other machines are expected. A dry run sets it without Options.Share.
	othersMayJoin bool
}

// in runs do in a session, and gives its error a kind. resumed is "" for a new run.
func in[R any](ctx context.Context, o Options, resumed string, do func(*session) (*R, error)) (*R, error) {
	if o.Workers < 0 || o.Threads < 0 {
		return nil, failure.Usagef("%d workers with %d threads: want 0 (the default) or more of each", o.Workers, o.Threads)
	}
	s := &session{Options: o, seen: notice.Seen{}, othersMayJoin: o.Share != nil, preparation: preparationTimer{began: time.Now()}}
	s.loop.body = EpochBodyOf(ctx)
	s.source = prepare.Opener{
		Scratch: cmp.Or(o.Dir, resumed, rundir.Runs), PhotoCache: o.PhotoCache, FeatureCache: o.FeatureCache, DirSetting: "--data-dir", Fetch: o.Fetch, Cluster: o.Cluster,
		Device: o.Device, DeviceNote: s.noteDevice, Notify: s.tell, Trouble: func(text string) { s.emit(Note(text)) },
		Progress: func(stage core.Stage, done, total int64) {
			s.countProgress(stage)
			if stage != "" {
				s.emit(Progress{string(stage), stage.Unit(), done, total})
			}
		},
	}
	result, err := do(s)
	switch {
	case err == nil, errors.Is(err, ErrInterrupted):
	case s.Dir != "" && (platform.Full(err) || errors.Is(err, ErrDiskFull)):
		err = diskFull(s.Dir)
	case ctx.Err() != nil && errors.Is(err, ctx.Err()):
		err = failure.Interruptedf("interrupted")
	case client.BadInput(err):
		err = failure.Usage(err)
	}
	return result, err
}

func diskFull(dir string) error {
	remedy := "remove the folder, and start the run again"
	if runs.Resumable(dir) {
		remedy = fmt.Sprintf("and continue with `%s`", resumeCommand(dir))
	}
	return failure.Mark(fmt.Errorf("the disk of %s is full: free some space, %s", platform.Quote(dir), remedy), ErrDiskFull)
}

func resumeCommand(dir string, flags ...string) string {
	return platform.Coordinator(append([]string{"train", "--resume", dir}, flags...)...)
}

// resumeOnSameDevice is resumeCommand with the session's device, which a run does not store.
func (s *session) resumeOnSameDevice(dir string) string {
	if s.Device == nil {
		return resumeCommand(dir)
	}
	return resumeCommand(dir, "--device", s.Device.ID())
}

// setWorkers fills in the defaults of Workers and Threads.
func (s *session) setWorkers(byDefault int) {
	s.Workers = cmp.Or(s.Workers, byDefault)
	s.Threads = cmp.Or(s.Threads, threads.Cores()/s.Workers, 1)
	s.source.Threads = s.Workers * s.Threads
}

func (s *session) emit(e Event) {
	s.emitting.Lock()
	defer s.emitting.Unlock()
	if s.Events != nil {
		s.Events(e)
	}
}
