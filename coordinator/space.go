package coordinator

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"convoy/api"
	"convoy/internal/formats/rundir"
	"convoy/internal/system/disk"
	"convoy/internal/system/host"
	"convoy/internal/system/logs"
	"convoy/internal/system/platform"
)

const (
	spaceEvery = 5 * time.Second
	spaceLimit = time.Second // for a coordinator's answer, and for measuring jobs to name in advice
)

// space measures the disk of the run folder.
func (c Config) space() *api.DiskSpace {
	s, err := disk.Measure(c.Dir)
	if err != nil {
		return &api.DiskSpace{Replica: c.ID, Problem: err.Error()}
	}
	d := &api.DiskSpace{Replica: c.ID, Free: s.Free, Total: s.Total}
	if !c.InProcess {
		d.MinFree = cmp.Or(c.MinFree, s.MinFree())
	}
	return d
}

// short reports whether a disk has no room for more bytes of new work.
func short(d *api.DiskSpace, more int64) bool { return d.GetMinFree() > 0 && d.Free-more < d.MinFree }

// causeOf tells a client whether a failed write means a full disk.
func causeOf(err error) api.Cause {
	if platform.Full(err) {
		return api.Cause_CAUSE_DISK_FULL
	}
	return api.Cause_CAUSE_UNSPECIFIED
}

func shortage(d *api.DiskSpace) string {
	return fmt.Sprintf("coordinator %s has %s free and keeps %s for running jobs", d.Replica, host.Bytes(d.Free), host.Bytes(d.MinFree))
}

func (s *shardService) Space(context.Context, *api.SpaceRequest) (*api.DiskSpace, error) {
	d := s.space()
	d.FeatureBytes = new(s.features.cache.Bytes())
	return d, nil
}

func askSpace(ctx context.Context, c storeClient) (*api.DiskSpace, error) {
	return c.Space(ctx, &api.SpaceRequest{})
}

// disks returns the space of all coordinators.
func (s *shardService) disks(ctx context.Context) (all []*api.DiskSpace) {
	for _, a := range askAll(ctx, s, spaceLimit, askSpace, nil) {
		if a.err != nil {
			a.value = &api.DiskSpace{Replica: a.ID, Problem: "does not answer"}
		}
		all = append(all, a.value)
	}
	slices.SortFunc(all, func(a, b *api.DiskSpace) int { return strings.Compare(a.Replica, b.Replica) })
	return all
}

// hasSpace refuses new work if full disks leave no majority with room for more bytes.
func (s *storageService) hasSpace(ctx context.Context, what string, more int64) error {
	var full []string
	roomy := 0
	askAll(ctx, s.shards, spaceLimit, askSpace, func(answers []answer[*api.DiskSpace]) bool {
		switch a := answers[len(answers)-1]; {
		case !a.Voter:
		case short(a.value, more):
			full = append(full, shortage(a.value))
		case a.err == nil || status.Code(a.err) == codes.Unimplemented:
			roomy++
		}
		return roomy >= s.majority()
	})
	if len(full) == 0 || roomy >= s.majority() {
		return nil
	}
	return status.Errorf(codes.ResourceExhausted, "no disk space for %s: %s; %s", what, slices.Min(full), s.whatCanGo(ctx))
}

// whatCanGo gives commands that delete the largest ended jobs and unused sets.
func (s *storageService) whatCanGo(ctx context.Context) string {
	const named = 3
	ctx, cancel := context.WithTimeout(ctx, spaceLimit)
	defer cancel()
	v := s.inventory()
	_ = s.measure(ctx, v.jobs) // if time runs out, the largest of the oldest jobs are named
	var jobs, sets, advice []string
	var jobBytes, setBytes int64
	for _, j := range v.largestJobs() {
		if !j.protected && len(jobs) < named {
			jobs, jobBytes = append(jobs, j.Submit.Job), jobBytes+j.bytes
		}
	}
	for _, set := range v.largestSets() {
		if set.NeededBy == "" && len(sets) < named {
			sets, setBytes = append(sets, set.Manifest[:12]), setBytes+set.OwnBytes
		}
	}
	if len(jobs) > 0 {
		advice = append(advice, fmt.Sprintf("`coordinator job delete %s` frees %s", strings.Join(jobs, " "), host.Bytes(jobBytes)))
	}
	if len(sets) > 0 {
		advice = append(advice, fmt.Sprintf("`coordinator data delete %s` frees %s", strings.Join(sets, " "), host.Bytes(setBytes)))
	}
	if len(advice) == 0 {
		advice = append(advice, "free or enlarge the disk, or lower `serve --min-free`")
	}
	return strings.Join(advice, "; ") + "; see `coordinator job usage` and `coordinator data list`"
}

func (c Config) reservePath() string { return filepath.Join(c.Dir, rundir.Reserve) }

// watchSpace keeps the reserve, and warns when space gets short. It returns when ctx ends.
func (s *storageService) watchSpace(ctx context.Context) {
	var told logs.Line
	for {
		if s.cfg.Reserve {
			if err := disk.Reserve(s.cfg.reservePath()); err != nil {
				s.log.Debug("no reserve on the disk", zap.Error(err))
			}
		}
		if s.pause(ctx, spaceEvery) != nil {
			return
		}
		d, warning := s.cfg.space(), logs.Line{}
		switch {
		case short(d, 0):
			warning = logs.Event("the disk has no room for new jobs and data")
		case short(d, d.MinFree):
			warning = logs.Event("the disk is filling up")
		}
		if warning.Message != "" && warning.Message != told.Message {
			warning.Write(s.log, zap.WarnLevel, zap.Int64("bytes", d.Free), zap.String("text", shortage(d)), zap.String("advice", s.whatCanGo(ctx)))
		}
		told = warning
	}
}
