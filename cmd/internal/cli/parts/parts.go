// Package parts computes a result for each of a list of images, and keeps the finished ones on the
// disk until it can join them into an output. So a repeated command continues after any kill, and the
// tasks of an allocation share the work.
//
// Every process walks all images, and cuts them into the same parts. It computes a part if no file has
// the part's results, and if no other task has claimed it. Any task that sees all parts may join them.
// Results are deterministic, so computing a part twice costs only time.
//
// Processes share only the output's folder. They rely on exclusive creation, on rename, and on
// close-to-open consistency, because locks may be local to a node, and the nodes' clocks may differ.
// No part is synced: each result has a checksum, and a damaged one is computed again.
//
// Tasks compare their views of the images before they compute and before they join. A task stops if it
// lacks images that another has seen, so only the most complete copy gives the output, and a folder may
// grow meanwhile. A task that starts after the output is whole compares its view with the receipt.
//
// A view also has the task's settings. A task stops if another one of its allocation has other settings,
// because each of them would overwrite the output of the other. A later allocation may have any settings.
//
// A hash of the images' keys ends a part, so a new image changes only the parts around it.
package parts

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"convoy/cmd/internal/cli/launcher"
	"convoy/digest"
	"convoy/internal/data/search"
	"convoy/internal/lists"
	"convoy/internal/system/failure"
	"convoy/internal/system/sleep"
	"convoy/internal/text"
)

// A Job describes the work. All tasks of an allocation must have the same Settings, which Run checks, and
// the same Cost.
type Job struct {
	// Outputs are the files that Join writes, without links. The parts lie beside the first.
	Outputs []string
	// Settings is a text that names all that decides a result, other than its image.
	Settings string
	Cost     Cost
	Task     launcher.Task // zero for a process that works by itself

	// Fingerprint describes the images, and calls progress while it does. Only tasks call it, never during a Walk.
	Fingerprint func(ctx context.Context, progress func()) (search.Fingerprint, error)
	// Walk yields all images in their order, and then an error if it is not complete. It is called again
	// if this task takes over parts. It must end when ctx does.
	Walk func(ctx context.Context) iter.Seq2[search.Image, error]
	// Compute yields a result for each image, in their order, until it fails or ctx ends. It may run
	// images on another goroutine, which must have returned when the sequence ends.
	Compute func(ctx context.Context, images iter.Seq[search.Image]) iter.Seq2[Result, error]
	// Join writes the Outputs from all results. Its temporary files belong into the folder
	// stage. It must fail if results has an error, and may then be called again.
	Join func(stage string, results iter.Seq2[Kept, error]) (Summary, error)

	Note     func(string)
	Progress func(images int) // gets the place in the walk of the latest result
}

// A Result is that of one image. Data is valid until the next result.
type Result struct {
	Data    []byte
	Content uint64 // digest.Bytes of the image's file, if that was read
	// Retry marks a failure that another allocation may not have, such as a missing permission.
	Retry bool
}

// Kept is a result from a part. It may have been computed under another spelling of its image's name.
type Kept struct {
	Data   []byte
	Prefix string // search.Image.Prefix in this process
}

// A Summary describes the joined output. If no image was read, there is none.
type Summary struct {
	Read, Unread int
	Failure      string // "" if the command succeeds
}

// An Outcome says how the output became whole.
type Outcome struct {
	Summary
	By     Author
	Reused int // results that this process has found, if it works by itself
}

// An Author is a process that has joined the parts.
type Author int

// The authors.
const (
	ThisTask     Author = iota
	AnotherTask         // of this allocation
	AnEarlierRun        // of the same command, with the same images
)

// A run is one process's work on a Job.
type run struct {
	Job
	folder     folder
	allocation uint64

	// unchecked has the endings of the parts that were finished before this process started. Their images may differ.
	unchecked map[id]string
	// slowest is the longest time from this task's claim of a part to its end.
	slowest time.Duration
	// earlier is the receipt that existed when this process started.
	earlier receipt
	// view is the one that this task publishes. latest also has the images that were added since then.
	view, latest view
	// relistedFor has the sums of the views for which this task has listed the images again.
	relistedFor []uint64
	// others has the other tasks' views, which last changed at othersSince.
	others      map[int]view
	othersSince time.Time
	// written has the paths of the claims and the parts that this process has made.
	written lists.Queue[string]

	reused, computed int // results in the latest pass
}

// Run returns when the output is whole. After an error the finished results stay, and the error says so.
func Run(ctx context.Context, job Job) (Outcome, error) {
	if job.Task.Tasks <= 1 { // no claim of another process counts
		job.Task = launcher.Task{Tasks: 1, Allocation: rand.Text()}
	}
	r := &run{Job: job, folder: folderOf(job.Outputs[0], job.Settings), allocation: digest.Bytes([]byte(job.Task.Allocation))}
	o, err := r.run(ctx)
	if err != nil {
		return o, r.explain(cmp.Or(ctx.Err(), err))
	}
	if o.By == ThisTask && o.Read > 0 {
		r.noteUnconfirmed()
	}
	r.cleanUp(o)
	return o, nil
}

// cleanUp may fail while another process writes in the folder, which then removes the rest.
//
// If no image was read, earlier results keep the folder. A task may have written its own after the
// joining task has removed the parts. So each removes those first, and the last one finds none.
func (r *run) cleanUp(o Outcome) {
	if o.Read == 0 && o.By == AnotherTask {
		for path, has := r.written.Pop(); has; path, has = r.written.Pop() {
			_ = os.Remove(path) // most are gone
		}
	}
	switch {
	case o.Read > 0 && o.By == ThisTask:
		_ = os.RemoveAll(r.folder.top())
	case o.Read > 0, !r.folder.hasResults(): // a mistyped path or a missing mount must not cost earlier results
		r.folder.remove()
	}
}

func (r *run) alone() bool { return r.Task.Tasks == 1 }

func (r *run) run(outer context.Context) (Outcome, error) {
	if r.alone() {
		return r.work(outer)
	}
	r.earlier = r.folder.receipt()
	if err := r.list(outer); err != nil {
		return Outcome{}, err
	}
	if o, whole, err := r.upToDate(outer); err != nil {
		return o, err
	} else if whole {
		if err := r.agreeOnSettings(outer); err != nil {
			return Outcome{}, err
		}
		return o, r.endorse()
	}
	ctx, cancel := context.WithCancel(outer)
	var watching sync.WaitGroup
	watching.Go(func() {
		for sleep.For(ctx, pollEvery) && !r.joined() {
		}
		cancel()
	})
	o, err := r.work(ctx)
	cancel()
	watching.Wait()
	if err == nil || !r.joined() {
		return o, err
	}
	e := r.folder.receipt()
	if err := r.cover(outer, e.View); err != nil {
		return o, err
	}
	if !e.View.Images.Covers(r.view.Images) { // that task began to join before it saw this task's view
		return r.run(outer)
	}
	return Outcome{Summary: e.Summary, By: AnotherTask}, nil
}

// maxDamaged is how often the parts may turn out to be damaged after this process has checked them.
const maxDamaged = 3

// work passes over the images until it has joined all parts.
func (r *run) work(ctx context.Context) (Outcome, error) {
	if err := r.begin(); err != nil {
		return Outcome{}, err
	}
	if err := r.agree(ctx); err != nil {
		return Outcome{}, err
	}
	var overdue map[id]int
	for damaged := 0; ; {
		listed := r.latest
		p, err := r.pass(ctx, overdue)
		if err == nil {
			overdue, err = r.await(ctx, p)
		}
		if err == nil {
			err = r.agree(ctx)
		}
		if err == nil && r.latest != listed { // the pass may have missed the new images
			err = errMissing
		}
		if err == nil {
			var s Summary
			if s, err = r.join(ctx, p); err == nil {
				return Outcome{s, ThisTask, r.reused}, nil
			}
		}
		switch {
		case ctx.Err() != nil, !r.alone() && r.joined():
			return Outcome{}, err
		case errors.Is(err, errMissing):
			err = nil
		case errors.Is(err, errDamaged) && damaged < maxDamaged:
			damaged++
			err = r.distrust()
		case errors.Is(err, errRemoved): // by another copy of the command, which has ended
			err = r.folder.create()
		}
		if err != nil {
			return Outcome{}, err
		}
	}
}

// begin creates the folder, and says what it finds there.
func (r *run) begin() error {
	if err := r.folder.create(); err != nil {
		return err
	}
	if r.Task.Number == 0 {
		switch first := r.folder.describe(r.Settings); {
		case !first && r.folder.hasResults():
			r.Note("continuing with the results that are kept in " + r.folder.shown())
		case slices.ContainsFunc(r.folder.ofOtherSettings(), folder.hasResults):
			r.Note("the results in " + r.folder.shown() + " are from another model, other settings or another release, so they are not used")
		}
	}
	return r.distrust()
}

// distrust makes the next pass check the finished parts of all allocations, and adopt the valid ones.
func (r *run) distrust() error {
	found, err := r.folder.list(r.allocation)
	r.unchecked = map[id]string{}
	for part, endings := range found.begun {
		for _, ending := range endings {
			if strings.HasSuffix(ending, finishedSuffix) {
				r.unchecked[part] = ending
			}
		}
	}
	for part := range found.finished {
		r.unchecked[part] = finishedBy(r.allocation)
	}
	if errors.Is(err, errRemoved) {
		return nil // the pass notices it too
	}
	return err
}

// explain adds what is kept to the error that ends a run. Tasks leave their counts out, so that
// Task.Explain prints their common error once.
func (r *run) explain(err error) error {
	if errors.Is(err, errDiffer) { // the folder stays, because the other tasks must see this task's view
		return err
	}
	interrupted := errors.Is(err, context.Canceled)
	if (r.alone() || !interrupted) && !r.folder.hasResults() {
		r.folder.remove() // a task that still works creates it again
		return err
	}
	kept := "the finished results are kept in " + r.folder.shown()
	if n := r.reused + r.computed; interrupted && r.alone() && len(r.unchecked) == 0 && n > 0 {
		kept = fmt.Sprintf("the results of %s are kept in %s", text.NumberOf(n, "image"), r.folder.shown())
	}
	if interrupted {
		return failure.Interruptedf("interrupted: %s: repeat the command to continue", kept)
	}
	return fmt.Errorf("%w; %s, and repeating the command continues", err, kept)
}

// After these errors another pass helps.
var (
	errMissing = errors.New("a part is missing")
	errDamaged = errors.New("a part is damaged each time that it is written: name an output on another disk")
	errRemoved = errors.New("the parts were removed")
)

// removed reports whether another process has removed a file, or its folder.
func removed(err error) bool { return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ESTALE) }

// failed describes an error of the folder's files, which may be nil.
func (f folder) failed(err error) error {
	switch {
	case err == nil:
		return nil
	case removed(err):
		return errRemoved
	}
	return f.unusable(err)
}

func (f folder) unusable(err error) error {
	if at, is := errors.AsType[*fs.PathError](err); is {
		err = at.Err // the name differs from task to task
	}
	return failure.Usagef("keep results in %s: %w: free some space, remove that folder, or name another output", f.shown(), err)
}
