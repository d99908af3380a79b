package parts

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"convoy/data/search"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
	"convoy/internal/system/sleep"
	"convoy/internal/text"
)

// A view tells the other tasks which images a task sees.
type view struct {
	Allocation uint64
	Task       int
	Host       string
	Listing    int // rises while the task lists the images; 0 once Images is set
	Images     search.Fingerprint
}

var errDiffer = errors.New("the tasks see different images")

// compare returns an error if two complete views differ. Both tasks get the same text.
func (v view) compare(other view) error {
	if v.Images == other.Images {
		return nil
	}
	if v.Task > other.Task {
		v, other = other, v
	}
	seen := fmt.Sprint(other.Images.Files)
	if other.Images.Files == v.Images.Files {
		seen = "as many with other names, sizes or contents"
	}
	return failure.Usagef("%w: task %d on %s has %s, but task %d on %s has %s: give all nodes the same images, do not change them meanwhile, and repeat the command in a new allocation",
		errDiffer, v.Task, v.Host, text.NumberOf(v.Images.Files, "file"), other.Task, other.Host, seen)
}

// list makes and publishes this task's view. Meanwhile it gives signs of life, so that a task with
// few images waits for one with many.
func (r *run) list(ctx context.Context) (err error) {
	r.view = view{Allocation: r.allocation, Task: r.Task.Number, Host: r.Task.Host}
	var last time.Time
	beat := func() {
		if time.Since(last) >= joinPatience/10 {
			r.view.Listing++
			_ = r.publish() // the last call reports a lasting error
			last = time.Now()
		}
	}
	beat()
	if r.view.Images, err = r.Fingerprint(ctx, beat); err != nil {
		return err
	}
	r.view.Listing = 0
	return r.publish()
}

func (r *run) viewPath(task int) string {
	return filepath.Join(r.folder.dir, "list."+claimEnding(r.allocation, task))
}

func (r *run) publish() error {
	content, err := json.Marshal(r.view)
	if err != nil {
		return err
	}
	return r.folder.inFolder(func() error { return platform.WriteFile(r.viewPath(r.Task.Number), content, 0o600) })
}

// endorse puts this task's view into the receipt of an earlier allocation, where it outlives the
// folder. Otherwise a later task with fewer images would replace the output.
func (r *run) endorse() error {
	return r.folder.inFolder(func() error {
		e := r.folder.receipt()
		endorsed := e.View.Allocation == r.allocation && !r.Task.NameRepeats
		if endorsed || e.Token != r.earlier.Token {
			return nil
		}
		e.View = r.view
		return r.folder.writeReceipt(r.folder.dir, e)
	})
}

// readOthers returns the views of the allocation's other tasks, by their numbers. It publishes this
// task's view again if a process that has ended has removed it.
func (r *run) readOthers() (_ map[int]view, err error) {
	_, _ = os.ReadDir(r.folder.dir) // an NFS client forgets that a file was missing
	views := map[int]view{}
	for task := range r.Task.Tasks {
		var v view
		if platform.ReadJSON(r.viewPath(task), &v) == nil {
			views[task] = v
		}
	}
	if views[r.Task.Number] != r.view {
		err = r.publish()
	}
	e := r.folder.receipt()
	if _, newer := views[e.View.Task]; !newer && e.View.Allocation == r.allocation && r.describesOutput(e) {
		views[e.View.Task] = e.View
	}
	delete(views, r.Task.Number)
	return views, err
}

// agree returns an error if another task sees other images. Unless all tasks agree, it first waits until
// no view has changed for a while: a task may be about to start, and to replace the view that it left
// under the same name of an allocation.
func (r *run) agree(ctx context.Context) error {
	if r.alone() {
		return nil
	}
	for wait := pollEvery / 16; ; wait = min(2*wait, pollEvery) {
		others, err := r.readOthers()
		if err != nil {
			return err
		}
		if r.others == nil || !maps.Equal(others, r.others) {
			r.others, r.othersSince = others, time.Now()
		}
		agreeing, expected := 1, r.Task.Together
		var differs error
		for _, task := range slices.Sorted(maps.Keys(others)) {
			switch err := r.view.compare(others[task]); {
			case others[task].Listing > 0:
				expected = true
			case err == nil:
				agreeing++
			case differs == nil:
				differs = err
			}
		}
		patience := leastPatience
		if expected {
			patience = joinPatience
		}
		if agreeing == r.Task.Tasks || time.Since(r.othersSince) >= patience {
			return differs
		}
		if !sleep.For(ctx, wait) {
			return ctx.Err()
		}
	}
}
