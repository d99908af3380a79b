// Package failpoint kills the process at a named point of its code, as a power
// failure would. So tests can try each moment at which a crash could matter.
//
// The environment variable CONVOY_FAILPOINT names the point, optionally with
// the number of the pass at which the process ends:
// CONVOY_FAILPOINT=before-rename or before-rename:3. Without the variable, a
// point costs one atomic load. Points are only in the code that does I/O, never
// in the code that decides. The idea comes from FreeBSD's fail(9).
package failpoint

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
)

// Variable is the name of the environment variable that arms a point.
const Variable = "CONVOY_FAILPOINT"

// Point is a named place in the code.
type Point string

// These are the points of a coordinator.
const (
	BeforePartial  Point = "before-partial"  // a partial has arrived
	AfterPartial   Point = "after-partial"   // the leader has accepted the partial
	BeforePublish  Point = "before-publish"  // the leader has published all chunks of a gradient except the one with its row
	AfterPublish   Point = "after-publish"   // the leader has published the row too
	BeforeReceipt  Point = "before-receipt"  // a gradient's row has arrived
	AfterReceipt   Point = "after-receipt"   // a follower has told the leader that it has the gradient
	BeforeApply    Point = "before-apply"    // the leader has published a gradient but not applied it
	AfterApply     Point = "after-apply"     // a replica has applied a gradient but not acknowledged it
	BeforeProposal Point = "before-proposal" // an entry is about to be proposed to Raft
	AfterProposal  Point = "after-proposal"  // the entry is applied on this replica
	BeforeCommit   Point = "before-commit"   // Raft has committed an entry
	AfterCommit    Point = "after-commit"    // the control state includes the entry
	BeforeWrite    Point = "before-write"    // a checkpoint's file is about to be created
	DuringWrite    Point = "during-write"    // half of the checkpoint is written
	BeforeRename   Point = "before-rename"   // the checkpoint is on disk under a temporary name
	AfterRename    Point = "after-rename"    // the checkpoint has its final name, but the folder is not synced
)

// These are the points of a worker.
const (
	WorkerBeforePartial Point = "worker-before-partial" // a chunk of a partial is about to be sent
	WorkerAfterPartial  Point = "worker-after-partial"  // the chunk is sent
	WorkerBeforeApply   Point = "worker-before-apply"   // a gradient's row has arrived
	WorkerAfterApply    Point = "worker-after-apply"    // the worker has processed the row
)

// These are the points that a worker passes only in an all-reduce.
const (
	WorkerBeforeAddend Point = "worker-before-addend" // a chunk is about to be sent to its owner
	WorkerBeforePart   Point = "worker-before-part"   // an owner's mean, or rows of factors, are about to be sent
)

// Owners lists those points.
var Owners = []Point{WorkerBeforeAddend, WorkerBeforePart}

// Coordinators lists the points of a coordinator.
var Coordinators = []Point{
	BeforePartial, AfterPartial, BeforePublish, AfterPublish, BeforeReceipt, AfterReceipt, BeforeApply, AfterApply,
	BeforeProposal, AfterProposal, BeforeCommit, AfterCommit, BeforeWrite, DuringWrite, BeforeRename, AfterRename,
}

// Workers lists the points of a worker.
var Workers = []Point{WorkerBeforePartial, WorkerAfterPartial, WorkerBeforeApply, WorkerAfterApply}

// armed is the point at which this process ends, or nil.
var armed atomic.Pointer[armament]

type armament struct {
	point Point
	left  atomic.Int64 // passes before the process ends
}

// Arm arms the point in the environment variable's value. If the value is
// invalid, the error lists the points.
func Arm(value string) error {
	armed.Store(nil)
	traps.Store(nil)
	speed.Store(nil)
	speedFile.Store(nil)
	stepDelay.Store(0)
	if value == "" || armSpeed(value) || armDelay(value) || armInJobs(value) {
		return nil
	}
	name, n := counted(value)
	all := slices.Concat(Coordinators, Workers, Owners)
	if n < 1 || !slices.Contains(all, Point(name)) {
		return fmt.Errorf("%s=%s: want one of %v, and :2 behind it for the second time that it is passed", Variable, value, all)
	}
	a := &armament{point: Point(name)}
	a.left.Store(int64(n))
	armed.Store(a)
	return nil
}

// counted splits "name:3". The count is 1 without a colon, and 0 if it is not a number.
func counted(value string) (name string, n int) {
	name, count, has := strings.Cut(value, ":")
	if !has {
		return name, 1
	}
	n, err := strconv.Atoi(count)
	if err != nil {
		return name, 0
	}
	return name, n
}

// Pass ends the process if p is armed and this is the chosen pass.
func Pass(p Point) {
	if a := armed.Load(); a != nil && a.point == p && a.left.Add(-1) == 0 {
		die(p)
	}
}

// LastWords returns the line that a process writes to stderr before it ends at p.
func (p Point) LastWords() string { return fmt.Sprintf("failpoint %s: killed\n", p) }

// die kills the process immediately. No other code runs, not even deferred
// functions.
func die(p Point) {
	_, _ = fmt.Fprint(os.Stderr, p.LastWords()) // for readers of the log
	if self, err := os.FindProcess(os.Getpid()); err == nil {
		_ = self.Kill() // a process may always kill itself
	}
	select {} // the kill may take a moment
}
