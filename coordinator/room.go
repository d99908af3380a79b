package coordinator

import (
	"context"
	"fmt"

	"convoy/api"
	"convoy/internal/host"
	"convoy/job"
	"convoy/models"
	"convoy/ps"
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

// needs returns what a job takes, beyond what a coordinator needs without any.
func (c Config) needs(r job.Recipe) (*api.Needs, error) {
	need, err := models.NeedOf(r)
	if err != nil {
		return nil, err
	}
	if c.InProcess {
		need.Coordinator = need.Together(1)
	}
	return &api.Needs{
		Coordinator: uint64(need.Coordinator - models.ProcessBytes), Worker: uint64(need.Worker), Blocks: uint32(r.MicroBatches / r.Unit()),
	}, nil
}

// hasRoom returns an error if a coordinator, or too many of the present workers, have no
// memory for a job. Without workers it returns nil, because others may come.
func (s *Server) hasRoom(ctx context.Context, r job.Recipe, least int) error {
	rooms := s.replica.Room(ctx)
	var workers []ps.Room
	for _, room := range rooms {
		if room.Worker {
			workers = append(workers, room)
		} else if err := s.cfg.fits(r, room.ID, room.Memory); err != nil {
			return invalid(err)
		}
	}
	need, err := models.NeedOf(r)
	if err != nil || len(workers) == 0 || s.cfg.InProcess {
		return nil
	}
	var short error
	fit := 0
	for _, w := range workers {
		if err := models.Fits("worker "+w.ID, need.Worker, w.Memory); err != nil {
			short = err
		} else {
			fit++
		}
	}
	if short != nil && fit < min(max(least, 1), len(workers)) {
		return invalid(fmt.Errorf("%w; %d of %d workers have enough memory", short, fit, len(workers)))
	}
	return nil
}
