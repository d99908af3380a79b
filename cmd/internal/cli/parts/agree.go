package parts

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"convoy/internal/data/search"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
	"convoy/internal/system/sleep"
	"convoy/internal/text"
)

// A view tells the other tasks which images a task sees, and which settings it has.
type view struct {
	Allocation uint64
	Task       int
	Host       string
	Settings   string // Job.Settings
	Listing    int    // rises while the task lists the images; 0 once Images is set
	Images     search.Fingerprint
}

var errDiffer = errors.New("the tasks disagree")

// difference describes two complete views that differ. Both tasks get the same text.
func (v view) difference(other view) string {
	if v.Task > other.Task {
		v, other = other, v
	}
	seen := fmt.Sprint(other.Images.Files)
	if other.Images.Files == v.Images.Files {
		seen = "as many with other names, sizes or contents"
	}
	return fmt.Sprintf("task %d on %s has %s, but task %d on %s has %s", v.Task, v.Host, text.NumberOf(v.Images.Files, "file"), other.Task, other.Host, seen)
}

// checkSettings returns errDiffer if two views have different settings. It quotes the first line in
// which they differ. Both tasks get the same text.
func (v view) checkSettings(other view) error {
	if v.Settings == other.Settings {
		return nil
	}
	if v.Task > other.Task {
		v, other = other, v
	}
	var line, otherLine string
	for rest, otherRest := v.Settings, other.Settings; line == otherLine && rest+otherRest != ""; {
		line, rest, _ = strings.Cut(rest, "\n")
		otherLine, otherRest, _ = strings.Cut(otherRest, "\n")
	}
	return failure.Mark(failure.Usagef("the tasks have different models or options for one output: task %d on %s has %q, but task %d on %s has %q: "+
		"give all tasks the same model, options and release of Convoy, and repeat the command in a new allocation",
		v.Task, v.Host, line, other.Task, other.Host, otherLine), errDiffer)
}

// cover returns errDiffer if another task's view has other settings, or images that this task lacks. The
// folder may have grown since this task listed it, so it first lists again, once for each view.
func (r *run) cover(ctx context.Context, other view) error {
	if err := r.view.checkSettings(other); err != nil {
		return err
	}
	if !r.latest.Images.Covers(other.Images) && !slices.Contains(r.relistedFor, other.Images.Sum) {
		r.relistedFor = append(r.relistedFor, other.Images.Sum)
		if err := r.relist(ctx); err != nil {
			return err
		}
	}
	if r.latest.Images.Covers(other.Images) {
		return nil
	}
	return failure.Mark(failure.Usagef("the tasks see different images: %s: give all nodes the same images, and repeat the command in a new allocation",
		r.latest.difference(other)), errDiffer)
}

// noteUnconfirmed tells the user if the output rests on a list of images that not all tasks have confirmed.
func (r *run) noteUnconfirmed() {
	listed, fewest := 1, r.latest
	for _, other := range r.others {
		if other.Listing > 0 {
			continue
		}
		listed++
		if other.Images.Files < fewest.Images.Files {
			fewest = other
		}
	}
	if fewest != r.latest {
		r.Note(r.latest.difference(fewest) + ": the output follows the longer list")
	}
	if listed < r.Task.Tasks {
		r.Note(fmt.Sprintf("only %d of %d tasks confirmed the list of images, so an incomplete copy may have shortened the output", listed, r.Task.Tasks))
	}
}

// list makes and publishes this task's view. Meanwhile it gives signs of life, so that a task with
// few images waits for one with many. It withdraws the views that an earlier start of this task has
// left with other settings.
func (r *run) list(ctx context.Context) (err error) {
	r.view = view{Allocation: r.allocation, Task: r.Task.Number, Host: r.Task.Host, Settings: r.Settings}
	var last time.Time
	beat := func() {
		if time.Since(last) >= joinPatience/10 {
			r.view.Listing++
			_ = r.publish() // the last call reports a lasting error
			last = time.Now()
		}
	}
	beat()
	for _, f := range r.folder.ofOtherSettings() {
		_ = os.Remove(f.viewPath(r.allocation, r.Task.Number)) // usually there is none
	}
	if r.view.Images, err = r.Fingerprint(ctx, beat); err != nil {
		return err
	}
	r.view.Listing = 0
	r.latest = r.view
	return r.publish()
}

// relist publishes no mere growth, because the tasks would then list a growing folder in turns forever.
func (r *run) relist(ctx context.Context) (err error) {
	r.latest.Images, err = r.Fingerprint(ctx, func() {})
	if err != nil || r.latest.Images.Covers(r.view.Images) {
		return err
	}
	r.view = r.latest
	return r.publish()
}

func (f folder) viewPath(allocation uint64, task int) string {
	return filepath.Join(f.dir, "list."+claimEnding(allocation, task))
}

func (r *run) publish() error {
	content, err := json.Marshal(r.view)
	if err != nil {
		return err
	}
	path := r.folder.viewPath(r.allocation, r.Task.Number)
	return r.folder.inFolder(func() error { return platform.WriteFile(path, content, 0o600) })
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

// readOthers returns the views of the allocation's other tasks, by their numbers, whatever their settings
// are. It publishes this task's view again if a process that has ended has removed it.
func (r *run) readOthers() (_ map[int]view, err error) {
	views := map[int]view{}
	for _, f := range append(r.folder.ofOtherSettings(), r.folder) { // of a task's two views, that with these settings counts
		_, _ = os.ReadDir(f.dir) // an NFS client forgets that a file was missing
		for task := range r.Task.Tasks {
			var v view
			if platform.ReadJSON(f.viewPath(r.allocation, task), &v) == nil {
				views[task] = v
			}
		}
	}
	if views[r.Task.Number] != r.view {
		err = r.publish()
	}
	e := r.folder.anyReceipt()
	if _, newer := views[e.View.Task]; !newer && e.View.Allocation == r.allocation && r.describesOutput(e) {
		views[e.View.Task] = e.View
	}
	delete(views, r.Task.Number)
	return views, err
}

// agreeOnSettings is agree for a task that has found the output whole. It waits only while another task
// has other settings: that task may be about to overwrite the output, or to replace an outdated view.
func (r *run) agreeOnSettings(ctx context.Context) error {
	for deadline := time.Now().Add(joinPatience); ; {
		others, err := r.readOthers()
		if err != nil {
			return err
		}
		var differs error
		for _, task := range slices.Sorted(maps.Keys(others)) {
			differs = cmp.Or(differs, r.view.checkSettings(others[task]))
		}
		if differs == nil || time.Now().After(deadline) {
			return differs
		}
		if !sleep.For(ctx, pollEvery) {
			return ctx.Err()
		}
	}
}

// agree returns an error if another task has other settings, or sees images that this one lacks. Unless this
// task covers the views of all tasks, it first waits until no view has changed for a while: a task may be
// about to start, and to replace the view that it left under the same name of an allocation.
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
		unchanged := time.Since(r.othersSince) // cover may take long
		agreeing, expected := 1, r.Task.Together
		var differs error
		for _, task := range slices.Sorted(maps.Keys(others)) {
			if others[task].Listing > 0 {
				expected = true
				continue
			}
			switch err := r.cover(ctx, others[task]); {
			case err == nil:
				agreeing++
			case !errors.Is(err, errDiffer):
				return err
			case differs == nil:
				differs = err
			}
		}
		patience := leastPatience
		if expected {
			patience = joinPatience
		}
		if agreeing == r.Task.Tasks || unchanged >= patience {
			return differs
		}
		if !sleep.For(ctx, wait) {
			return ctx.Err()
		}
	}
}
