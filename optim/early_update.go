package optim

import (
	"fmt"

	"convoy/digest"
	"convoy/gradient"
	"convoy/internal/numeric/floats"
)

// speculativeUpdate tracks an optimizer step that Optimizer.Ahead began before the
// whole gradient had been received, with the old values needed to undo it. The
// step is divided into the same parallel tasks as in Optimizer.Apply. Each task
// is a range of parameters. With Muon, the only early tasks are the row blocks
// of weight matrices, which take nearly all of the time.
//
// An Optimizer has at most one early update in progress. Apply completes it,
// and Undo reverts it.
type speculativeUpdate struct {
	// state is the training state that Ahead has partly updated. It is nil if
	// no early update is in progress.
	state *State
	step  Step
	// loadedGradientFactorsAddr is the address of the gradient's per-example inputs and
	// output gradients (its factors), once Ahead has loaded them into the fully
	// connected layers' kernels. It is nil until then.
	loadedGradientFactorsAddr *float32
	// doneByTask says, for each parallel task of the optimizer step, whether
	// Ahead has already updated the task's parameters.
	doneByTask []bool
	// readyTasksToRun lists the tasks (parameter ranges whose gradient has been
	// received) that the current call of Ahead runs.
	readyTasksToRun []int
	// stateBackupsForUndo holds the values that the parameters (index 0) and each
	// optimizer state vector had before the early update, so that Undo can
	// restore them. Only the ranges of finished tasks are valid.
	stateBackupsForUndo [][]float32
}

// The work in one call of Optimizer.Ahead is limited by a count of
// multiply-adds (MACs), not by a clock, so that simulated clusters are
// deterministic.
const (
	// updateCostInMACsPerParam is the estimated cost of backing up and updating one
	// parameter: 100 multiply-adds take about as long.
	updateCostInMACsPerParam = 100
	// maxSpeculativeMACsPerThread limits each thread's multiply-adds in one call of
	// Optimizer.Ahead, so that the call returns after about 5 ms.
	maxSpeculativeMACsPerThread = 200_000_000
)

// Ahead begins the optimizer step of Apply while the gradient g is still being
// received, to overlap the update with communication. Each call spends about 5
// ms updating parameters whose gradient has arrived, and reports whether more
// such parameters are ready. hasArrived reports whether elements [first, end)
// of g.Data have been received. Ahead reads no other elements, and calls
// hasArrived only on the calling goroutine.
//
// After Ahead, s is partly updated. Do not read s or take a Snapshot until
// Apply, called with the same arguments, has finished the step, or until Undo
// has restored s. The backup for Undo takes as much memory as one more state.
//
// A rule that clips by norm needs the whole gradient, so with such a rule Ahead
// does not modify s. If KeepProducts was called, Ahead then precomputes the
// weight gradients of factored layers instead. Ahead does nothing for a gradient
// with low-rank sketches, which arrives quickly.
func (o *Optimizer) Ahead(s *State, g gradient.Vector, step Step, hasArrived func(first, end int) bool) (hasMoreWork bool) {
	if len(g.Sketches) > 0 {
		return false
	}
	if o.rule.MaxNorm() != 0 {
		return o.accumulateNormOfArrivedParts(s, g, hasArrived)
	}
	o.beginUpdate(s, g, step)
	defer o.clearCallState()
	u := &o.speculativeUpdate
	if u.state == nil {
		u.doneByTask = o.resetTaskDoneFlags(u.doneByTask)
	}
	factorsArrived := len(g.Data) > g.Sums && hasArrived(g.Sums, len(g.Data))
	hasMoreWork = o.selectTasksWithArrivedGradient(u.doneByTask, hasArrived, factorsArrived)
	if len(u.readyTasksToRun) == 0 {
		return false
	}
	u.state, u.step = s, step
	if factorsArrived && !u.hasLoadedFactors(g) {
		o.factoredGradientLayers.loadFactors(g)
		u.loadedGradientFactorsAddr = &g.Data[g.Sums]
	}
	u.stateBackupsForUndo = floats.Grown(u.stateBackupsForUndo, 1+o.numSlots)
	for i, v := range u.stateBackupsForUndo {
		if n := len(s.paramsOrSlot(i)); len(v) < n {
			u.stateBackupsForUndo[i] = floats.Make(n)
		}
	}
	o.shouldHashState = false
	o.runSpeculativeTasks(len(u.readyTasksToRun), o.speculativeUpdateFunc)
	return hasMoreWork
}

// speculativeTasksAreMuonBlocks reports whether each parallel task of Ahead is a row
// block of a Muon weight matrix, rather than a fixed-size range of the
// parameter vector.
func (o *Optimizer) speculativeTasksAreMuonBlocks() bool {
	return o.muon != nil && o.rule.MaxNorm() == 0
}

// resetTaskDoneFlags returns one false flag for each parallel task of an
// optimizer step. It reuses the memory of done.
func (o *Optimizer) resetTaskDoneFlags(done []bool) []bool {
	tasks := (digest.Leaves(o.factoredGradientLayers.gradientLayout.Params) + o.factoredGradientLayers.digestLeavesPerTask() - 1) / o.factoredGradientLayers.digestLeavesPerTask()
	if o.speculativeTasksAreMuonBlocks() {
		tasks = len(o.muonRowBlocks)
	}
	done = floats.Grown(done, tasks)
	clear(done)
	return done
}

// taskParamRange returns the range [low, high) of the parameter vector that one
// parallel task of Ahead processes.
func (o *Optimizer) taskParamRange(task int) (low, high int) {
	if o.speculativeTasksAreMuonBlocks() {
		return o.muonRowBlocks[task].firstParam, o.muonRowBlocks[task].endParam
	}
	return o.factoredGradientLayers.taskParamRange(task, o.factoredGradientLayers.gradientLayout.Params)
}

func (o *Optimizer) runSpeculativeTasks(count int, task func(int)) {
	if o.speculativeTasksAreMuonBlocks() {
		o.runMatrixTasks(count, task)
	} else {
		o.runTasksOverDigestLeaves(count*o.factoredGradientLayers.digestLeavesPerTask(), o.factoredGradientLayers.digestLeavesPerTask(), task)
	}
}

// Undo reverts the partial optimizer step that Ahead has applied, and restores
// the parameters and the optimizer state. It does nothing if no such step is in
// progress.
func (o *Optimizer) Undo() {
	u := &o.speculativeUpdate
	if u.state == nil {
		return
	}
	o.runSpeculativeTasks(len(u.doneByTask), func(task int) {
		if u.doneByTask[task] {
			low, high := o.taskParamRange(task)
			for i := range u.stateBackupsForUndo {
				copy(u.state.paramsOrSlotRange(i, low, high), u.undoBackupFromParam(i, low))
			}
		}
	})
	u.reset()
}

// selectTasksWithArrivedGradient chooses the tasks for one call of Ahead, and stores them in
// speculativeUpdate.readyTasksToRun. It picks unfinished tasks whose gradient has been
// received, up to the limit maxSpeculativeMACsPerThread, and stops early only when
// every thread has the same number of tasks. It reports whether the limit left
// out a ready task.
func (o *Optimizer) selectTasksWithArrivedGradient(doneByTask []bool, hasArrived func(first, end int) bool, factorsArrived bool) (hasMoreWork bool) {
	u, total, threads := &o.speculativeUpdate, 0, o.numThreads()
	u.readyTasksToRun = u.readyTasksToRun[:0]
	for task := range doneByTask {
		if doneByTask[task] || o.state.isRangeFrozenInStage(o.taskParamRange(task)) {
			continue
		}
		work, arrived := o.taskCostIfGradientArrived(task, hasArrived, factorsArrived)
		if !arrived {
			continue
		}
		if n := len(u.readyTasksToRun); n > 0 && n%threads == 0 && total/threads+work > maxSpeculativeMACsPerThread {
			return true
		}
		u.readyTasksToRun, total = append(u.readyTasksToRun, task), total+work
	}
	return false
}

// taskCostIfGradientArrived reports whether the gradient for a task's parameter range has
// been received and, if so, returns the estimated cost of the task in
// multiply-adds. factorsArrived says whether the per-example factors of fully
// connected layers have been received.
func (o *Optimizer) taskCostIfGradientArrived(task int, hasArrived func(first, end int) bool, factorsArrived bool) (macs int, arrived bool) {
	low, high := o.taskParamRange(task)
	macs = (high - low) * updateCostInMACsPerParam
	if o.speculativeTasksAreMuonBlocks() {
		macs += int(o.muonRowBlocks[task].MACs(o.muon.orthogonalisationSettings.Iterations))
	}
	for low < high {
		end, layer := o.factoredGradientLayers.nextFactoredOrDenseSegment(low, high)
		if layer != nil {
			macs, arrived = macs+(end-low)*o.grad.Examples(), factorsArrived
		} else {
			first, last := o.grad.Window(low, end)
			arrived = first == last || hasArrived(first, last)
		}
		if !arrived {
			return 0, false
		}
		low = end
	}
	return macs, true
}

// backUpAndUpdateTaskParams runs the i-th task that Ahead has selected: it
// backs up the task's parameters and optimizer state for Undo, and then applies
// the optimizer step to them.
func (o *Optimizer) backUpAndUpdateTaskParams(i int) {
	u := &o.speculativeUpdate
	task := u.readyTasksToRun[i]
	low, high := o.taskParamRange(task)
	for i := range u.stateBackupsForUndo {
		copy(u.undoBackupFromParam(i, low), u.state.paramsOrSlotRange(i, low, high))
	}
	if o.speculativeTasksAreMuonBlocks() {
		o.updateMuonBlock(task)
	} else {
		o.updateAndHashTaskRange(task)
	}
	u.doneByTask[task] = true
}

// undoBackupFromParam returns the undo backup of the parameters (vectorIndex 0) or
// of optimizer state vector vectorIndex−1, starting at the element that belongs
// to the given parameter.
func (u *speculativeUpdate) undoBackupFromParam(vectorIndex, parameter int) []float32 {
	if vectorIndex > 0 {
		parameter = u.state.paramIndexToSlotIndex(parameter)
	}
	return u.stateBackupsForUndo[vectorIndex][parameter:]
}

// isTaskDone reports whether Optimizer.Ahead has already updated the task's
// parameters in the current step.
func (u *speculativeUpdate) isTaskDone(task int) bool { return u.state != nil && u.doneByTask[task] }

// hasLoadedFactors reports whether Optimizer.Ahead has already loaded g's
// per-example inputs and output gradients into the kernels that compute weight
// gradients from them.
func (u *speculativeUpdate) hasLoadedFactors(g gradient.Vector) bool {
	return u.loadedGradientFactorsAddr != nil && u.loadedGradientFactorsAddr == &g.Data[g.Sums]
}

// panicIfOtherUpdatePending panics if Optimizer.Ahead has begun an update of a
// different state or step, and that update is neither finished nor undone.
func (u *speculativeUpdate) panicIfOtherUpdatePending(s *State, step Step) {
	if u.state != nil && (u.state != s || u.step != step) {
		panic(fmt.Sprintf("optim: step %+v of state %p while step %+v of state %p is ahead: call Undo first", step, s, u.step, u.state))
	}
}

func (u *speculativeUpdate) reset() { u.state, u.loadedGradientFactorsAddr = nil, nil }
