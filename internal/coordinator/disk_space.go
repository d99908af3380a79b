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
	// diskCheckInterval is how often a coordinator measures its free disk space. A longer interval
	// delays the warning that the disk is filling up.
	diskCheckInterval = 5 * time.Second
	// diskQueryTimeout limits the wait for another coordinator's free space, and the time spent
	// measuring jobs for advice on what to delete. It is short, because a submission waits for both.
	diskQueryTimeout = time.Second
)

// measureDisk returns the free and total space of the disk that holds the data folder.
func (c Config) measureDisk() *api.DiskSpace {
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

// isLowOnSpace reports whether writing extraBytes would leave a disk with less than its minimum of free
// space.
func isLowOnSpace(d *api.DiskSpace, extraBytes int64) bool {
	return d.GetMinFree() > 0 && d.Free-extraBytes < d.MinFree
}

// writeErrorCause returns CAUSE_DISK_FULL if a write failed because the disk is full. The cause is
// attached to the gRPC error for the client.
func writeErrorCause(err error) api.Cause {
	if platform.Full(err) {
		return api.Cause_CAUSE_DISK_FULL
	}
	return api.Cause_CAUSE_UNSPECIFIED
}

func lowSpaceMessage(d *api.DiskSpace) string {
	return fmt.Sprintf("coordinator %s has %s free and keeps %s for running jobs", d.Replica, host.Bytes(d.Free), host.Bytes(d.MinFree))
}

func (s *shardService) Space(context.Context, *api.SpaceRequest) (*api.DiskSpace, error) {
	d := s.measureDisk()
	d.FeatureBytes = new(s.features.cache.DiskUsageBytes())
	return d, nil
}

func queryDiskSpace(ctx context.Context, c peerStoreClient) (*api.DiskSpace, error) {
	return c.Space(ctx, &api.SpaceRequest{})
}

// queryClusterDiskSpace returns the disk space of every coordinator, sorted by the coordinator's ID.
func (s *shardService) queryClusterDiskSpace(ctx context.Context) (all []*api.DiskSpace) {
	for _, a := range callAllMembers(ctx, s, diskQueryTimeout, queryDiskSpace, nil) {
		if a.err != nil {
			a.value = &api.DiskSpace{Replica: a.ID, Problem: "does not answer"}
		}
		all = append(all, a.value)
	}
	slices.SortFunc(all, func(a, b *api.DiskSpace) int { return strings.Compare(a.Replica, b.Replica) })
	return all
}

// checkQuorumDiskSpace returns a ResourceExhausted error if full disks leave less than a quorum of the
// coordinators with space for extraBytes. description names the rejected work in the error.
func (s *storageService) checkQuorumDiskSpace(ctx context.Context, description string, extraBytes int64) error {
	var full []string
	withSpace := 0
	callAllMembers(ctx, s.shards, diskQueryTimeout, queryDiskSpace, func(responses []peerResponse[*api.DiskSpace]) bool {
		switch a := responses[len(responses)-1]; {
		case !a.Voter:
		case isLowOnSpace(a.value, extraBytes):
			full = append(full, lowSpaceMessage(a.value))
		case a.err == nil:
			withSpace++
		}
		return withSpace >= s.quorumSize()
	})
	if len(full) == 0 || withSpace >= s.quorumSize() {
		return nil
	}
	return status.Errorf(codes.ResourceExhausted, "no disk space for %s: %s; %s", description, slices.Min(full), s.describeHowToFreeSpace(ctx))
}

// describeHowToFreeSpace returns advice for the user: the commands that delete the largest ended jobs
// and unused datasets.
func (s *storageService) describeHowToFreeSpace(ctx context.Context) string {
	const maxSuggestions = 3
	ctx, cancel := context.WithTimeout(ctx, diskQueryTimeout)
	defer cancel()
	v := s.buildInventory()
	_ = s.measureJobSizes(ctx, v.jobs) // after a timeout, only the oldest jobs have sizes
	var jobs, datasets, advice []string
	var jobBytes, setBytes int64
	for _, j := range v.jobsLargestFirst() {
		if !j.exemptFromRetention && len(jobs) < maxSuggestions {
			jobs, jobBytes = append(jobs, j.Submit.Job), jobBytes+j.diskBytes
		}
	}
	for _, set := range v.datasetsLargestFirst() {
		if set.NeededBy == "" && len(datasets) < maxSuggestions {
			datasets, setBytes = append(datasets, set.Manifest[:12]), setBytes+set.OwnBytes
		}
	}
	if len(jobs) > 0 {
		advice = append(advice, fmt.Sprintf("`coordinator job delete %s` frees %s", strings.Join(jobs, " "), host.Bytes(jobBytes)))
	}
	if len(datasets) > 0 {
		advice = append(advice, fmt.Sprintf("`coordinator data delete %s` frees %s", strings.Join(datasets, " "), host.Bytes(setBytes)))
	}
	if len(advice) == 0 {
		advice = append(advice, "free or enlarge the disk, or lower `serve --min-free`")
	}
	return strings.Join(advice, "; ") + "; see `coordinator job usage` and `coordinator data list`"
}

func (c Config) ballastFilePath() string { return filepath.Join(c.Dir, rundir.Reserve) }

// monitorDiskSpace logs a warning when the disk is nearly full, and maintains the ballast file of
// Config.Reserve. It returns when ctx ends.
func (s *storageService) monitorDiskSpace(ctx context.Context) {
	var lastWarning logs.Line
	for {
		if s.cfg.Reserve {
			if err := disk.Reserve(s.cfg.ballastFilePath()); err != nil {
				s.log.Debug("no reserve on the disk", zap.Error(err))
			}
		}
		if s.sleep(ctx, diskCheckInterval) != nil {
			return
		}
		d, warning := s.cfg.measureDisk(), logs.Line{}
		switch {
		case isLowOnSpace(d, 0):
			warning = logs.Event("the disk has no room for new jobs and data")
		case isLowOnSpace(d, d.MinFree):
			warning = logs.Event("the disk is filling up")
		}
		if warning.Message != "" && warning.Message != lastWarning.Message {
			warning.Write(s.log, zap.WarnLevel, zap.Int64("bytes", d.Free), zap.String("text", lowSpaceMessage(d)), zap.String("advice", s.describeHowToFreeSpace(ctx)))
		}
		lastWarning = warning
	}
}
