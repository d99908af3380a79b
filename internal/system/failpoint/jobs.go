package failpoint

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
)

// These are the points in the computations of a job. They stand for a bug or a lack of memory
// that one job meets every time: CONVOY_FAILPOINT=panic-compute@lenet:3 panics in jobs whose ID
// begins with lenet, from the third pass on. With kill- in place of panic- the process ends.
// Commas separate several of them.
const (
	Build        Point = "build"         // a worker is about to build the network and load the data
	Examples     Point = "examples"      // a thread prepares examples
	Extract      Point = "extract"       // a worker computes features to share
	Compute      Point = "compute"       // a worker computes a node of a training step
	Evaluate     Point = "evaluate"      // a worker computes a node of an evaluation
	WorkerUpdate Point = "worker-update" // a worker has a gradient to apply, or a chunk to add
	Initialise   Point = "initialise"    // a coordinator makes state 0
	Update       Point = "update"        // a coordinator has applied a gradient
)

var inJobs = []Point{Build, Examples, Extract, Compute, Evaluate, WorkerUpdate, Initialise, Update}

// traps are the points in jobs that are armed, or nil.
var traps atomic.Pointer[[]*trap]

type trap struct {
	point Point
	kills bool
	jobs  string       // the beginning of their IDs
	left  atomic.Int64 // passes before the first that fails
}

// armInJobs arms points in jobs, and reports whether the value names only such points.
func armInJobs(value string) bool {
	var all []*trap
	for one := range strings.SplitSeq(value, ",") {
		name, n := counted(one)
		name, jobs, _ := strings.Cut(name, "@")
		effect, point, _ := strings.Cut(name, "-")
		if n < 1 || effect != "panic" && effect != "kill" || !slices.Contains(inJobs, Point(point)) {
			return false
		}
		t := &trap{point: Point(point), kills: effect == "kill", jobs: jobs}
		t.left.Store(int64(n))
		all = append(all, t)
	}
	traps.Store(&all)
	return true
}

// PassIn panics or ends the process if p is armed for the job.
func PassIn(job string, p Point) {
	all := traps.Load()
	if all == nil {
		return
	}
	for _, t := range *all {
		switch {
		case t.point != p || !strings.HasPrefix(job, t.jobs) || t.left.Add(-1) > 0:
		case t.kills:
			die(p)
		default:
			panic(fmt.Sprintf("failpoint %s", p))
		}
	}
}
