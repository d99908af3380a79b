package coordinator

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc/status"

	"convoy/api"
	"convoy/data/core"
	"convoy/internal/formats/rundir"
	"convoy/internal/lists"
	"convoy/internal/system/disk"
	"convoy/job"
	"convoy/ps/control"
)

// mostListed limits the jobs or sets in an answer, and the jobs in one JobDelete.
const mostListed = 1000

// storageService answers the calls of api.Storage.
type storageService struct {
	api.UnimplementedStorageServer
	*node
	shards  *shardService
	sizes   jobSizes
	changes sync.Map // an *api.SetChange for each pair of manifests that compare has counted
}

// storedJob is a job with its size on this coordinator's disk.
type storedJob struct {
	*api.JobRecord
	bytes     int64
	protected bool           // from retention
	foldOf    *api.JobRecord // the job whose fold it trains, or nil
}

func (j storedJob) usage() *api.JobUsage {
	return &api.JobUsage{Job: j.Submit.Job, Phase: j.Phase, Owner: j.Submit.Owner, EndedUnixNanos: j.EndedUnixNanos, Bytes: j.bytes, Blob: j.StartSet}
}

// storedSet is a committed blob, or a data set that is not built in.
type storedSet struct {
	*api.SetUsage
	committed time.Time
	files     map[string]int64 // bytes of its shards, by digest, and of its file names
}

// inventory is what a cluster stores.
type inventory struct {
	jobs     []storedJob // their bytes are 0 until they are measured
	sets     map[string]storedSet
	holders  map[string]int // number of sets, by file
	setBytes int64
	blobs    uint32 // how many of the sets
}

func (s *storageService) inventory() *inventory {
	log := s.replica.FSM()
	v := &inventory{sets: map[string]storedSet{}, holders: map[string]int{}}
	records, results := log.Jobs(), map[string]bool{} // a result is a part of its job
	for _, r := range records {
		results[r.CrossValidation.GetManifest()] = true
	}
	for sum, set := range log.Sets() {
		if set.Present && !s.shards.builtin(sum) && !results[sum.String()] {
			m, _ := s.shards.store.Manifest(sum) // one that is still being fetched has no name, kind or bytes
			v.addSet(sum.String(), set, m)
			v.addFile(v.sets[sum.String()], "names of "+sum.String(), s.shards.store.NamesBytes(sum))
		}
	}
	for _, set := range v.sets {
		set.OwnBytes = v.own(set)
	}
	v.linkVersions()
	v.jobs = make([]storedJob, 0, len(records))
	for _, r := range records {
		v.addJob(r, log.Deletable(r), log.FoldOf(r.Submit.Job))
	}
	return v
}

func (v *inventory) addSet(manifest string, set control.Set, m core.Manifest) {
	stored := storedSet{
		SetUsage:  &api.SetUsage{Manifest: manifest, Name: m.Name, Deletions: set.Deletions, UploadedUnixNanos: set.Committed, UsedUnixNanos: max(set.Committed, set.Used)},
		committed: time.Unix(0, set.Committed), files: map[string]int64{},
	}
	if m.IsBlob() {
		stored.Kind, v.blobs = api.SetKind_SET_KIND_BLOB, v.blobs+1
	} else if m.Name != "" {
		stored.Kind, stored.Target = api.SetKind_SET_KIND_DATA, m.Target
		stored.SeveralLabels = m.Target == job.TargetSeveral
		stored.Examples, stored.Unlabelled = uint32(m.Train+m.Val+m.Test), uint32(m.Unlabelled)
	}
	stored.Place = set.Place
	if set.Place != "" {
		v.addFile(stored, manifest, int64(len(m.Canonical())))
	} else {
		for _, shard := range m.Shards {
			v.addFile(stored, shard.SHA256, int64(shard.Bytes))
		}
	}
	v.sets[manifest] = stored
}

// addFile counts one of a set's files, which other sets may have too.
func (v *inventory) addFile(set storedSet, name string, bytes int64) {
	if _, counted := set.files[name]; counted {
		return
	}
	set.files[name] = bytes
	set.Bytes += bytes
	if v.holders[name]++; v.holders[name] == 1 {
		v.setBytes += bytes
	}
}

func (v *inventory) addJob(r *api.JobRecord, deletable bool, foldOf *api.JobRecord) {
	v.jobs = append(v.jobs, storedJob{JobRecord: r, protected: !deletable || control.Kept(r), foldOf: foldOf})
	for _, name := range control.SetsOf(r) {
		if set, ok := v.sets[name]; ok {
			set.Jobs++
			set.UsedUnixNanos = max(set.UsedUnixNanos, r.SubmittedUnixNanos, r.EndedUnixNanos)
			if !deletable && (set.NeededBy == "" || !r.Phase.Ended()) {
				set.NeededBy = cmp.Or(foldOf, r).Submit.Job
			}
		}
	}
}

// own returns the bytes that deleting a set frees.
func (v *inventory) own(set storedSet) (bytes int64) {
	for name, n := range set.files {
		if v.holders[name] == 1 {
			bytes += n
		}
	}
	return bytes
}

func (v *inventory) jobBytes() (n int64) {
	for _, j := range v.jobs {
		n += j.bytes
	}
	return n
}

func (v *inventory) largestJobs() []storedJob {
	return slices.SortedFunc(slices.Values(v.jobs), func(a, b storedJob) int {
		return cmp.Or(cmp.Compare(b.bytes, a.bytes), cmp.Compare(a.Number, b.Number))
	})
}

func (v *inventory) largestSets() []storedSet {
	return slices.SortedFunc(maps.Values(v.sets), func(a, b storedSet) int {
		return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), strings.Compare(a.Manifest, b.Manifest))
	})
}

// jobSizes remembers the sizes of folders that no longer change.
type jobSizes struct {
	mu    sync.Mutex
	bytes map[uint64]int64 // by the job's number
}

// settledAfter is how long after its end a job's last files may still be written.
const settledAfter = 10 * time.Second

// measure sets the bytes of jobs. If ctx ends, the next call continues.
func (s *storageService) measure(ctx context.Context, jobs []storedJob) error {
	for i, j := range jobs {
		if err := ctx.Err(); err != nil {
			return status.FromContextError(err).Err()
		}
		jobs[i].bytes = s.sizes.of(s.cfg.Dir, j.JobRecord)
	}
	return nil
}

func (z *jobSizes) of(dir string, j *api.JobRecord) int64 {
	z.mu.Lock()
	defer z.mu.Unlock()
	n, known := z.bytes[j.Number]
	if known {
		return n
	}
	dir = rundir.Job(dir, j.Submit.Job)
	settled := j.Phase.Ended() && time.Since(time.Unix(0, j.EndedUnixNanos)) > settledAfter
	for _, file := range []*api.CheckpointRecord{j.Checkpoint, j.BestCheckpoint} { // they may yet be fetched
		settled = settled && (file == nil || disk.Size(rundir.CheckpointAt(dir, int(file.Step))) > 0)
	}
	n = disk.Size(dir) + int64(j.CrossValidation.GetBytes())
	if settled {
		z.bytes[j.Number] = n
	}
	return n
}

func (s *storageService) Usage(ctx context.Context, req *api.UsageRequest) (*api.UsageResponse, error) {
	v := s.inventory()
	reply := &api.UsageResponse{Disks: s.shards.disks(ctx)}
	if req.GetSets() {
		reply.Count, reply.Blobs, reply.Bytes = uint32(len(v.sets)), v.blobs, v.setBytes
		reply.Sets = lists.Map(usagePage(v.largestSets(), req), func(set storedSet) *api.SetUsage { return set.SetUsage })
		if req.GetCompare() {
			s.compare(ctx, reply.Sets)
		}
		return reply, nil
	}
	if err := s.measure(ctx, v.jobs); err != nil {
		return nil, err
	}
	reply.Count, reply.Bytes = uint32(len(v.jobs)), v.jobBytes()
	reply.Jobs = lists.Map(usagePage(v.largestJobs(), req), storedJob.usage)
	return reply, nil
}

func usagePage[T any](all []T, req *api.UsageRequest) []T {
	all = all[min(uint32(len(all)), req.GetOffset()):]
	return all[:min(uint32(len(all)), cmp.Or(req.GetLimit(), mostListed), mostListed)]
}
