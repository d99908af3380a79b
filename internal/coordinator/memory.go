package coordinator

import (
	"cmp"
	"context"
	"fmt"
	"math"

	"go.uber.org/zap"

	"convoy/api"
	"convoy/internal/cluster/steptime"
	"convoy/internal/system/host"
	"convoy/job"
	"convoy/models"
	"convoy/ps"
)

// CheckLocalRunMemory returns an error if this host has too little memory to run a job's coordinator and all
// its workers in one process. `coordinator train` calls it before it writes anything.
func CheckLocalRunMemory(r job.Recipe, workers int) error {
	need, err := models.NeedOf(r)
	if err != nil {
		return err
	}
	return models.Fits("this machine", need.Together(workers), host.Memory())
}

// checkCoordinatorMemory returns an error if the coordinator coordinatorID, whose memory limit is
// memoryBytes, has too little memory for a job. It returns nil if the job's network cannot be built, because
// Submit rejects such a job.
func (c Config) checkCoordinatorMemory(r job.Recipe, coordinatorID string, memoryBytes int64) error {
	need, err := models.NeedOf(r)
	if err != nil {
		return nil
	}
	if c.InProcess {
		return models.Fits("this machine", need.Together(1), memoryBytes)
	}
	return models.Fits("coordinator "+coordinatorID, need.Coordinator, memoryBytes)
}

// If the workers cannot all-reduce, the leader sums their gradients itself. Its fan-in, the number of
// workers whose gradients it sums, must be limited: its network link could not carry more, and its
// memory would grow with each worker. The limit is the larger of the two that these constants give.
const (
	// minLeaderGradientFanInLimit is the number of workers whose gradients the leader may sum for a model of any
	// size, if the coordinators have the memory.
	minLeaderGradientFanInLimit = 32
	// leaderGradientBufferBudgetBytes lets the leader sum the gradients of more workers for a small model: as
	// many as fit into this much memory.
	leaderGradientBufferBudgetBytes = 1 << 30
)

// clusterMemoryLimits holds the memory limits of a cluster's coordinators and workers at one moment. A
// submitted job is checked against it.
type clusterMemoryLimits struct {
	coordinators, workers []ps.ProcessMemoryLimit
	workersShareProcess   bool
	log                   *zap.Logger
}

func (s *jobService) queryClusterMemoryLimits(ctx context.Context) clusterMemoryLimits {
	snapshot := clusterMemoryLimits{workersShareProcess: s.cfg.InProcess, log: s.log}
	for _, p := range s.replica.MemoryLimits(ctx) {
		if p.IsWorker {
			snapshot.workers = append(snapshot.workers, p)
		} else {
			snapshot.coordinators = append(snapshot.coordinators, p)
		}
	}
	return snapshot
}

// checkAndRecordJobMemory returns an error if a coordinator, or too many of the connected workers, have
// too little memory for a job. It records the job's memory needs in submit. It also limits the number
// of workers whose gradients the leader sums, so that their gradients fit into every coordinator. For a
// job with audits, that limit caps the job's total number of workers. jobCount is the number of jobs that
// are submitted together and share the workers.
func (m clusterMemoryLimits) checkAndRecordJobMemory(submit *api.JobSubmit, recipe job.Recipe, jobCount int) error {
	need, err := models.NeedWithCheckpoints(recipe, int(submit.CheckpointEvery))
	if err != nil {
		return invalidArgument(err)
	}
	minWorkers := max(1, int(submit.WorkersMin))
	if submit.Audit >= 1 {
		minWorkers = max(minWorkers, 2)
	}
	var fanIn uint32
	limit := &submit.WorkersMax
	if submit.Audit == 0 && !m.workersShareProcess {
		fanIn, limit = uint32(max(minLeaderGradientFanInLimit, leaderGradientBufferBudgetBytes/max(1, need.EachWorker))), &fanIn
		minWorkers = min(minWorkers, int(fanIn))
	}
	for _, c := range m.coordinators {
		who, bytes := "coordinator "+c.ID, need.CoordinatorFor(minWorkers)
		if m.workersShareProcess {
			who, bytes = "this machine", need.Together(1)
		}
		if err := models.Fits(who, bytes, c.LimitBytes); err != nil {
			return invalidArgument(err)
		}
		if maxWorkers := uint32(need.MostWorkers(c.LimitBytes)); !m.workersShareProcess && maxWorkers > 0 && maxWorkers < cmp.Or(*limit, math.MaxUint32) {
			*limit = maxWorkers
			m.log.Warn("a coordinator's memory limits the workers whose gradients it can add", zap.String("job", submit.Job), zap.String("peer", c.ID), zap.Uint32("count", maxWorkers))
		}
	}
	expected := max(minWorkers, min(len(m.workers)/jobCount, int(cmp.Or(submit.WorkersMax, math.MaxInt32)), int(cmp.Or(fanIn, math.MaxInt32))))
	reservedBytes := need.CoordinatorFor(expected)
	if m.workersShareProcess { // the dataset's memory is reserved once for all jobs, not for each
		reservedBytes = need.Together(1) - need.Data
	}
	submit.Needs = &api.Needs{
		Coordinator: uint64(reservedBytes - models.ProcessBytes), Worker: uint64(need.Worker), Blocks: uint32(steptime.WorkUnitsPerStep(recipe)), Summed: fanIn,
	}
	return m.checkWorkerMemory(need.Worker, int(submit.WorkersMin))
}

// checkWorkerMemory returns an error if too few of the connected workers have neededBytes of memory. It
// returns nil if no worker is connected, because suitable workers may join later.
func (m clusterMemoryLimits) checkWorkerMemory(neededBytes int64, minWorkers int) error {
	if m.workersShareProcess {
		return nil
	}
	var memoryErr error
	suitableWorkers := 0
	for _, w := range m.workers {
		if err := models.Fits("worker "+w.ID, neededBytes, w.LimitBytes); err != nil {
			memoryErr = err
		} else {
			suitableWorkers++
		}
	}
	if memoryErr != nil && suitableWorkers < min(max(minWorkers, 1), len(m.workers)) {
		return invalidArgument(fmt.Errorf("%w; %d of %d workers have enough memory", memoryErr, suitableWorkers, len(m.workers)))
	}
	return nil
}
