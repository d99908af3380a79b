package parts

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/rogpeppe/go-internal/robustio"

	"convoy/internal/system/bounded"
	"convoy/internal/system/platform"
	"convoy/internal/system/sleep"
)

// joinPatience is how long the task that joins the parts may give no sign of life.
const joinPatience = 10 * time.Second

// stageEnding makes the name of a claim's folder.
const stageEnding = ".d"

// join writes the output from the finished parts. While another task does so, it waits until ctx ends.
func (r *run) join(ctx context.Context, p *plan) (Summary, error) {
	claim, n, err := r.claimJoin(ctx)
	if err != nil {
		return Summary{}, err
	}
	stage := claim.Name() + stageEnding
	defer hold(ctx, claim, r.joinClaim(n+1))()
	if !r.alone() && r.joined() {
		return Summary{}, errRemoved
	}
	if err := os.Mkdir(stage, 0o700); err != nil {
		return Summary{}, r.folder.failed(err)
	}
	retry := false
	s, err := r.Join(stage, r.results(ctx, p, &retry))
	if err != nil {
		if _, errStage := os.ReadDir(stage); removed(errStage) {
			err = errRemoved
		}
		return s, err
	}
	if err := platform.SyncFolder(filepath.Dir(r.folder.stem)); err != nil { // before the parts go
		return s, err
	}
	if s.Read == 0 { // see cleanUp
		defer r.folder.removeParts(p, r.allocation)
	}
	if r.alone() {
		_ = os.Remove(r.folder.receiptPath()) // it is outdated, which its readers would notice
		return s, nil
	}
	return s, r.folder.failed(r.folder.writeReceipt(stage, receipt{
		Token: rand.Text(), Settings: r.folder.settings, Allocation: r.allocation, Host: r.Task.Host, View: r.latest,
		Parts: p.sum(), Stamps: p.stamps, Retry: retry, Outputs: stampsOf(r.Outputs), Summary: s,
	}))
}

func (r *run) joinClaim(n int) string {
	return filepath.Join(r.folder.dir, "join."+claimEnding(r.allocation, n))
}

// claimJoin returns this task's claim to join the parts. It takes over from a task that has stalled, and
// removes that task's stage, so that only one of them can finish.
func (r *run) claimJoin(ctx context.Context) (claim *os.File, n int, _ error) {
	for n = 1; ; n++ {
		path := r.joinClaim(n)
		for size, since := int64(-1), time.Now(); time.Since(since) < joinPatience; {
			if file, err := r.folder.claim(path); file != nil || err != nil {
				return file, n, err
			}
			if beats, _ := bounded.ReadFile(path, bounded.Large()); int64(len(beats)) != size { // NFS may answer Stat from its cache
				size, since = int64(len(beats)), time.Now()
			}
			if !sleep.For(ctx, pollEvery) {
				return nil, n, ctx.Err()
			}
		}
		_ = os.RemoveAll(path + stageEnding) // at worst both write the same bytes
	}
}

// hold lets a claim grow as a sign of life. The function that it returns withdraws the claim,
// unless the next claim exists: a free lower one would let a second task join.
func hold(ctx context.Context, claim *os.File, next string) func() {
	ctx, cancel := context.WithCancel(ctx)
	var beating sync.WaitGroup
	beating.Go(func() {
		for sleep.For(ctx, joinPatience/10) {
			_, _ = claim.WriteString(".") // otherwise another task takes over
			_ = claim.Sync()
		}
	})
	return func() {
		cancel()
		beating.Wait()
		_ = errors.Join(claim.Close(), os.RemoveAll(claim.Name()+stageEnding)) // what is left goes with the folder
		if _, err := os.Lstat(next); err != nil {
			_ = os.Remove(claim.Name())
		}
	}
}

// results yields the data of all records, and notes whether one is worth a retry.
func (r *run) results(ctx context.Context, p *plan, retry *bool) iter.Seq2[Kept, error] {
	return func(yield func(Kept, error) bool) {
		var content bytes.Buffer
		var records []record
		for _, part := range p.parts {
			err := cmp.Or(ctx.Err(), r.read(part.id, &content))
			records = appendRecords(records[:0], content.Bytes(), part.id)
			if err == nil && len(records) != part.images {
				err = errDamaged
			}
			if err != nil {
				yield(Kept{}, err)
				return
			}
			prefix := ""
			for i, result := range records {
				if next, changes := part.prefixes[i]; changes {
					prefix = next
				}
				*retry = *retry || result.retry != 0
				if !yield(Kept{result.data, prefix}, nil) {
					return
				}
			}
		}
	}
}

// read replaces content by that of a finished part. A part that cannot be read is damaged.
func (r *run) read(part id, content *bytes.Buffer) error {
	content.Reset()
	file, err := os.Open(r.finishedPath(part))
	if err == nil {
		_, err = content.ReadFrom(file)
		_ = file.Close() // only read
	}
	if removed(err) {
		return errRemoved
	} else if err != nil {
		return errDamaged
	}
	return nil
}

// A receipt tells the tasks that the output is whole. It outlives the parts, because a task may start
// at any time later.
type receipt struct {
	Token      string // tells it from every other receipt
	Settings   string
	Allocation uint64
	Host       string // of the task that has joined the parts
	View       view   // of that task, or of the first task of a later allocation that has found the output whole
	Parts      uint64 // plan.sum
	Stamps     uint64 // plan.stamps
	Retry      bool   // a result has Result.Retry
	Outputs    []outputStamp
	Summary
}

// An outputStamp is zero for a file that does not exist.
type outputStamp struct{ Size, Modified int64 }

func stampsOf(paths []string) []outputStamp {
	stamps := make([]outputStamp, len(paths))
	for i, path := range paths {
		if file, err := os.Open(path); err == nil { // NFS may answer os.Stat from its cache
			if info, err := file.Stat(); err == nil {
				stamps[i] = outputStamp{info.Size(), info.ModTime().UnixNano()}
			}
			_ = file.Close() // only read
		}
	}
	return stamps
}

func (f folder) receiptPath() string { return f.stem + ".done" }

// receipt returns the zero value if there is none for these settings.
func (f folder) receipt() receipt {
	if found := f.anyReceipt(); found.Settings == f.settings {
		return found
	}
	return receipt{}
}

// anyReceipt returns the output's receipt whatever its settings are, or the zero value.
func (f folder) anyReceipt() (found receipt) {
	if dir, err := os.Open(filepath.Dir(f.stem)); err == nil { // an NFS client forgets that the file was missing
		_ = dir.Close() // only read
	}
	if platform.ReadJSON(f.receiptPath(), &found) != nil {
		return receipt{}
	}
	return found
}

// writeReceipt fails if another task has removed the stage.
func (f folder) writeReceipt(stage string, r receipt) error {
	text, err := json.Marshal(r)
	if err != nil {
		return err
	}
	staged := filepath.Join(stage, "receipt")
	if err := platform.WriteFile(staged, append(text, '\n'), 0o600); err != nil {
		return err
	}
	return robustio.Rename(staged, f.receiptPath())
}

// joined reports whether a task has made the output since this process started.
func (r *run) joined() bool {
	token := r.folder.receipt().Token
	return token != "" && token != r.earlier.Token
}

func (r *run) describesOutput(e receipt) bool { return slices.Equal(e.Outputs, stampsOf(r.Outputs)) }

// upToDate reports whether the output was whole when this process started, and still fits the images.
func (r *run) upToDate(ctx context.Context) (o Outcome, whole bool, err error) {
	e := r.earlier
	sameName := e.Allocation == r.allocation
	worthRetrying := e.Retry && !sameName
	if !r.describesOutput(e) || e.View.Images != r.view.Images || worthRetrying {
		return o, false, nil
	}
	var p plan
	err = r.walk(ctx, func(next part) (bool, error) {
		p.add(next)
		return true, nil
	})
	o = Outcome{Summary: e.Summary, By: AnEarlierRun}
	if sameName && !r.Task.NameRepeats {
		o.By = AnotherTask
	}
	ownCopy := o.By == AnotherTask && r.Task.Host != e.Host // of the images, which would have other stamps
	return o, err == nil && p.sum() == e.Parts && (p.stamps == e.Stamps || ownCopy), err
}
