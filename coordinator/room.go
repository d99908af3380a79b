package coordinator

import (
	"cmp"
	"context"
	"fmt"
	"math"

	"go.uber.org/zap"

	"convoy/api"
	"convoy/cluster/steptime"
	"convoy/internal/system/host"
	"convoy/job"
	"convoy/models"
	"convoy/ps"
	"convoy/ps/control"
)

// CheckMemory returns an error if a job does not fit into this process together with its
// coordinator and all of its workers. `coordinator train` asks before it writes anything.
func CheckMemory(r job.Recipe, workers int) error {
	need, err := models.NeedOf(r)
	if err != nil {
		return err
	}
	return models.Fits("this machine", need.Together(workers), host.Memory())
}

// fits returns an error if the coordinator id has no memory for a job. Submit refuses a
// recipe without a network.
func (c Config) fits(r job.Recipe, id string, memory int64) error {
	need, err := models.NeedOf(r)
	if err != nil {
		return nil
	}
	if c.InProcess {
		return models.Fits("this machine", need.Together(1), memory)
	}
	return models.Fits("coordinator "+id, need.Coordinator, memory)
}

// If the workers cannot all-reduce, the leader adds the gradients of leastSummed of them, or of as
// many as fit into summedBytes. Its link could not carry more, and its memory would grow with them.
const leastSummed, summedBytes = 32, 1 << 30

// room is the memory of a cluster's processes at one moment.
type room struct {
	coordinators, workers []ps.Room
	inProcess             bool
	limitsSums            bool // all coordinators know api.Needs.Summed
	log                   *zap.Logger
}

func (s *jobService) room(ctx context.Context) room {
	r := room{inProcess: s.cfg.InProcess, limitsSums: s.replica.FSM().HasLogVersion(control.SummedVersion), log: s.log}
	for _, p := range s.replica.Room(ctx) {
		if p.Worker {
			r.workers = append(r.workers, p)
		} else {
			r.coordinators = append(r.coordinators, p)
		}
	}
	return r
}

// admit returns an error if a coordinator, or too many of the present workers, have no memory
// for a job. Otherwise it records the job's needs, and limits the workers whose gradients the
// leader adds to those that fit into every coordinator. With audits that is the limit for all
// workers. jobs is how many jobs come together and share the workers.
func (r room) admit(submit *api.JobSubmit, recipe job.Recipe, jobs int) error {
	need, err := models.NeedWithCheckpoints(recipe, int(submit.CheckpointEvery))
	if err != nil {
		return invalid(err)
	}
	least := max(1, int(submit.WorkersMin))
	if submit.Audit >= 1 {
		least = max(least, 2)
	}
	var summed uint32
	limit := &submit.WorkersMax
	if r.limitsSums && submit.Audit == 0 && !r.inProcess {
		summed, limit = uint32(max(leastSummed, summedBytes/max(1, need.EachWorker))), &summed
		least = min(least, int(summed))
	}
	for _, c := range r.coordinators {
		who, bytes := "coordinator "+c.ID, need.CoordinatorFor(least)
		if r.inProcess {
			who, bytes = "this machine", need.Together(1)
		}
		if err := models.Fits(who, bytes, c.Memory); err != nil {
			return invalid(err)
		}
		if most := uint32(need.MostWorkers(c.Memory)); !r.inProcess && most > 0 && most < cmp.Or(*limit, math.MaxUint32) {
			*limit = most
			r.log.Warn("a coordinator's memory limits the workers whose gradients it can add", zap.String("job", submit.Job), zap.String("peer", c.ID), zap.Uint32("count", most))
		}
	}
	expected := max(least, min(len(r.workers)/jobs, int(cmp.Or(submit.WorkersMax, math.MaxInt32)), int(cmp.Or(summed, math.MaxInt32))))
	taken := need.CoordinatorFor(expected)
	if r.inProcess { // the data set's memory is set aside for all jobs together
		taken = need.Together(1) - need.Data
	}
	submit.Needs = &api.Needs{
		Coordinator: uint64(taken - models.ProcessBytes), Worker: uint64(need.Worker), Blocks: uint32(steptime.Units(recipe)), Summed: summed,
	}
	return r.hasWorkers(need.Worker, int(submit.WorkersMin))
}

// hasWorkers returns an error if too few of the present workers have enough memory. Without
// workers it returns nil, because others may come.
func (r room) hasWorkers(need int64, least int) error {
	if r.inProcess {
		return nil
	}
	var short error
	fit := 0
	for _, w := range r.workers {
		if err := models.Fits("worker "+w.ID, need, w.Memory); err != nil {
			short = err
		} else {
			fit++
		}
	}
	if short != nil && fit < min(max(least, 1), len(r.workers)) {
		return invalid(fmt.Errorf("%w; %d of %d workers have enough memory", short, fit, len(r.workers)))
	}
	return nil
}
