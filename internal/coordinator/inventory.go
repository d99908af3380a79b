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
	"convoy/internal/data/core"
	"convoy/internal/formats/rundir"
	"convoy/internal/lists"
	"convoy/internal/system/disk"
	"convoy/job"
	"convoy/ps/control"
)

// maxJobsOrDatasetsPerCall limits the jobs or datasets in one storage response, and the jobs that one
// Raft entry deletes. It keeps both messages small when a cluster has very many jobs.
const maxJobsOrDatasetsPerCall = 1000

// storageService implements the gRPC service api.StorageServer: disk usage, the
// deletion of jobs and datasets, and the retention policy.
type storageService struct {
	api.UnimplementedStorageServer
	*serviceBase
	shards                  *shardService
	jobDiskUsageCache       jobDiskUsageCache
	datasetVersionDiffCache sync.Map // maps a pair of manifest digests to their *api.SetChange
	sameVersionCache        sync.Map // maps a pair of manifest digests to the result of isSameVersion
}

// jobDiskUsage is a job with its size on this coordinator's disk.
type jobDiskUsage struct {
	*api.JobRecord
	diskBytes             int64
	exemptFromRetention   bool           // the retention policy must not delete the job
	crossValidationParent *api.JobRecord // the cross-validation of which this job is a fold, or nil
}

func (j jobDiskUsage) toProto() *api.JobUsage {
	return &api.JobUsage{Job: j.Submit.Job, Phase: j.Phase, Owner: j.Submit.Owner, EndedUnixNanos: j.EndedUnixNanos, Bytes: j.diskBytes, Blob: j.StartSet}
}

// datasetDiskUsage is the disk usage of one committed dataset or blob (stored weights). The built-in
// dataset has none.
type datasetDiskUsage struct {
	*api.SetUsage
	committedAt time.Time
	bytesByFile map[string]int64 // the size of each shard, by digest, and of the list of file names
}

// storageInventory is a snapshot of the jobs and datasets that a cluster stores, with their sizes. Each
// caller builds its own inventory, so it needs no lock.
type storageInventory struct {
	jobs              []jobDiskUsage // each job's diskBytes is 0 until measureJobSizes sets it
	datasetsByDigest  map[string]datasetDiskUsage
	refCountByFile    map[string]int // how many datasets share each file
	totalDatasetBytes int64
	blobCount         uint32 // how many entries of datasetsByDigest are stored weights, not datasets
}

func (s *storageService) buildInventory() *storageInventory {
	fsm := s.replica.FSM()
	v := &storageInventory{datasetsByDigest: map[string]datasetDiskUsage{}, refCountByFile: map[string]int{}}
	// The stored predictions of a cross-validation count as part of its job, and not as a dataset.
	records, results := fsm.Jobs(), map[string]bool{}
	for _, r := range records {
		results[r.CrossValidation.GetManifest()] = true
	}
	for sum, set := range fsm.Datasets() {
		if set.StoredOnQuorum && !s.shards.isBuiltinDataset(sum) && !results[sum.String()] {
			// A dataset whose manifest has not been fetched yet is listed without name, kind or size.
			m, _ := s.shards.store.Manifest(sum)
			v.addDataset(sum.String(), set, m)
			v.addFile(v.datasetsByDigest[sum.String()], "names of "+sum.String(), s.shards.store.NamesBytes(sum))
		}
	}
	for _, set := range v.datasetsByDigest {
		set.OwnBytes = v.exclusiveBytes(set)
	}
	v.linkDatasetVersions()
	v.markFoldCopies()
	v.jobs = make([]jobDiskUsage, 0, len(records))
	for _, r := range records {
		v.addJob(r, fsm.IsJobDeletable(r), fsm.ParentJobOfFold(r.Submit.Job))
	}
	return v
}

func (v *storageInventory) addDataset(manifest string, dataset control.DatasetInfo, m core.Manifest) {
	stored := datasetDiskUsage{
		SetUsage:    &api.SetUsage{Manifest: manifest, Name: m.Name, Deletions: dataset.DeletionCount, UploadedUnixNanos: dataset.CommittedUnixNanos, UsedUnixNanos: max(dataset.CommittedUnixNanos, dataset.LastDeletedJobUseUnixNanos)},
		committedAt: time.Unix(0, dataset.CommittedUnixNanos), bytesByFile: map[string]int64{},
	}
	if m.IsBlob() {
		stored.Kind, v.blobCount = api.SetKind_SET_KIND_BLOB, v.blobCount+1
	} else if m.Name != "" {
		stored.Kind, stored.Target = api.SetKind_SET_KIND_DATA, m.Target
		stored.SeveralLabels = m.Target == job.TargetSeveral
		stored.Examples, stored.Unlabelled = uint32(m.Train+m.Val+m.Test), uint32(m.Unlabelled)
		stored.TestExamples, stored.Folds, stored.ValidationShare = uint32(m.Test), uint32(m.Folds), uint32(m.ForRecipe().ValShare)
	}
	stored.Place = dataset.ExternalLocation
	if dataset.ExternalLocation != "" {
		v.addFile(stored, manifest, int64(len(m.Canonical())))
	} else {
		for _, shard := range m.Shards {
			v.addFile(stored, shard.SHA256, int64(shard.Bytes))
		}
	}
	v.datasetsByDigest[manifest] = stored
}

// addFile adds a file's size to a dataset. A file that several datasets share counts only once in the
// inventory's total.
func (v *storageInventory) addFile(dataset datasetDiskUsage, name string, bytes int64) {
	if _, counted := dataset.bytesByFile[name]; counted {
		return
	}
	dataset.bytesByFile[name] = bytes
	dataset.Bytes += bytes
	if v.refCountByFile[name]++; v.refCountByFile[name] == 1 {
		v.totalDatasetBytes += bytes
	}
}

func (v *storageInventory) addJob(r *api.JobRecord, deletable bool, crossValidationJob *api.JobRecord) {
	v.jobs = append(v.jobs, jobDiskUsage{JobRecord: r, exemptFromRetention: !deletable || control.HasKeepTag(r), crossValidationParent: crossValidationJob})
	for _, name := range control.AllManifestDigestsOf(r) {
		if dataset, ok := v.datasetsByDigest[name]; ok {
			dataset.Jobs++
			dataset.UsedUnixNanos = max(dataset.UsedUnixNanos, r.SubmittedUnixNanos, r.EndedUnixNanos)
			if !deletable && (dataset.NeededBy == "" || !r.Phase.Ended()) {
				dataset.NeededBy = cmp.Or(crossValidationJob, r).Submit.Job
			}
		}
	}
}

// exclusiveBytes returns the size of the files that only this dataset uses. Deleting the dataset frees
// that many bytes.
func (v *storageInventory) exclusiveBytes(dataset datasetDiskUsage) (bytes int64) {
	for name, n := range dataset.bytesByFile {
		if v.refCountByFile[name] == 1 {
			bytes += n
		}
	}
	return bytes
}

func (v *storageInventory) totalJobBytes() (n int64) {
	for _, j := range v.jobs {
		n += j.diskBytes
	}
	return n
}

func (v *storageInventory) jobsLargestFirst() []jobDiskUsage {
	return slices.SortedFunc(slices.Values(v.jobs), func(a, b jobDiskUsage) int {
		return cmp.Or(cmp.Compare(b.diskBytes, a.diskBytes), cmp.Compare(a.Number, b.Number))
	})
}

func (v *storageInventory) datasetsLargestFirst() []datasetDiskUsage {
	return slices.SortedFunc(maps.Values(v.datasetsByDigest), func(a, b datasetDiskUsage) int {
		return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), strings.Compare(a.Manifest, b.Manifest))
	})
}

// jobDiskUsageCache caches the disk usage of the ended jobs whose folders have stopped changing. mu guards
// the map.
type jobDiskUsageCache struct {
	mu            sync.Mutex
	bytesByJobEnd map[jobEnd]int64
}

// jobEnd identifies one end of a job. A job that is resumed after a failure ends again.
type jobEnd struct {
	job             string
	resumedFailures uint32
}

func jobEndOf(r *api.JobRecord) jobEnd { return jobEnd{r.GetSubmit().GetJob(), r.GetResumedFailures()} }

// jobFolderSettleTime is how long after a job's end its last files may still be written. The folder's
// size is cached only after this time, because an earlier measurement could miss those files.
const jobFolderSettleTime = 10 * time.Second

// measureJobSizes sets diskBytes for each job. It stops with an error if ctx ends. The sizes of ended
// jobs stay cached, so the next call gets further.
func (s *storageService) measureJobSizes(ctx context.Context, jobs []jobDiskUsage) error {
	for i, j := range jobs {
		if err := ctx.Err(); err != nil {
			return status.FromContextError(err).Err()
		}
		jobs[i].diskBytes = s.jobDiskUsageCache.diskBytes(s.cfg.Dir, j.JobRecord)
	}
	return nil
}

func (c *jobDiskUsageCache) diskBytes(dir string, j *api.JobRecord) int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	n, known := c.bytesByJobEnd[jobEndOf(j)]
	if known {
		return n
	}
	dir = rundir.Job(dir, j.Submit.Job)
	settled := j.Phase.Ended() && time.Since(time.Unix(0, j.EndedUnixNanos)) > jobFolderSettleTime
	// Do not cache the size while a recorded checkpoint has yet to be fetched from another coordinator.
	for _, file := range []*api.CheckpointRecord{j.Checkpoint, j.BestCheckpoint} {
		settled = settled && (file == nil || disk.Size(rundir.CheckpointAt(dir, int(file.Step))) > 0)
	}
	n = disk.Size(dir) + int64(j.CrossValidation.GetBytes())
	if settled {
		c.bytesByJobEnd[jobEndOf(j)] = n
	}
	return n
}

func (s *storageService) Usage(ctx context.Context, req *api.UsageRequest) (*api.UsageResponse, error) {
	v := s.buildInventory()
	reply := &api.UsageResponse{Disks: s.shards.queryClusterDiskSpace(ctx)}
	if req.GetSets() {
		reply.Count, reply.Blobs, reply.Bytes = uint32(len(v.datasetsByDigest)), v.blobCount, v.totalDatasetBytes
		reply.Sets = lists.Map(paginateDiskUsage(v.datasetsLargestFirst(), req), func(set datasetDiskUsage) *api.SetUsage { return set.SetUsage })
		s.fillDatasetVersions(ctx, v)
		readable := s.datasetReadFilter(ctx)
		for _, set := range reply.Sets {
			set.Unreadable = !readable(set.Manifest)
		}
		if req.GetCompare() {
			s.fillDatasetVersionDiffs(ctx, reply.Sets)
		}
		return reply, nil
	}
	if err := s.measureJobSizes(ctx, v.jobs); err != nil {
		return nil, err
	}
	reply.Count, reply.Bytes = uint32(len(v.jobs)), v.totalJobBytes()
	reply.Jobs = lists.Map(paginateDiskUsage(v.jobsLargestFirst(), req), jobDiskUsage.toProto)
	return reply, nil
}

func paginateDiskUsage[T any](all []T, req *api.UsageRequest) []T {
	all = all[min(uint32(len(all)), req.GetOffset()):]
	return all[:min(uint32(len(all)), cmp.Or(req.GetLimit(), maxJobsOrDatasetsPerCall), maxJobsOrDatasetsPerCall)]
}
