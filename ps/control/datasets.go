package control

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"slices"

	"convoy/api"
	"convoy/digest"
	"convoy/job"
)

// DatasetInfo is the FSM's information about one dataset, or about one blob that is
// stored like a dataset, such as pretrained weights. api.DataRecord is its form
// in Raft snapshots.
type DatasetInfo struct {
	// StoredOnQuorum is true if the dataset is committed and not deleted, so that a
	// quorum of replicas has it on disk.
	StoredOnQuorum bool
	// ExternalLocation is the shared folder or S3 prefix from which the dataset is read in
	// place. The replicas then store only its manifest. It is "" if the
	// replicas store the dataset's shards.
	ExternalLocation string
	DeletionCount    uint64
	// CommittedUnixNanos is when the Raft log recorded the dataset, in Unix nanoseconds, or 0
	// if unknown.
	CommittedUnixNanos int64
	// LastDeletedJobUseUnixNanos is the latest end time, in Unix nanoseconds, of a deleted job that used the
	// dataset, or 0 if there is none.
	LastDeletedJobUseUnixNanos int64
}

// Datasets returns all datasets and blobs that were ever committed, including
// deleted ones, by the digests of their manifests.
func (c *FSM) Datasets() map[digest.Sum]DatasetInfo {
	c.mu.Lock()
	defer c.mu.Unlock()
	sets := map[digest.Sum]DatasetInfo{}
	for name, r := range c.state.Sets {
		if sum, err := digest.Parse(name); err == nil {
			sets[sum] = DatasetInfo{ExternalLocation: r.Place, DeletionCount: r.Deletions, CommittedUnixNanos: r.CommittedUnixNanos, LastDeletedJobUseUnixNanos: r.UsedUnixNanos}
		}
	}
	for _, b := range c.state.Manifests {
		if sum, ok := digest.FromBytes(b); ok {
			set := sets[sum]
			set.StoredOnQuorum = true
			sets[sum] = set
		}
	}
	return sets
}

// inputManifestDigests returns the manifest digests, in hex, of a submitted job's
// dataset, starting weights and teacher model. The last two are "" if the job
// has none, and all are "" if the job's recipe cannot be parsed.
func inputManifestDigests(s *api.JobSubmit) (dataset, startWeights, teacher string) {
	var r job.Recipe
	if json.Unmarshal(s.Recipe, &r) != nil {
		return "", "", ""
	}
	return r.Data.Manifest, r.Stored().Manifest, r.Teacher.Loaded.Manifest
}

// BlobManifestDigestsOf returns the manifest digests, in hex, of a job's stored blobs: its
// starting weights, its teacher model, and its cross-validation's held-out
// predictions, as far as the job has them.
func BlobManifestDigestsOf(r *api.JobRecord) []string {
	return slices.DeleteFunc([]string{r.StartSet, r.TeacherSet, r.CrossValidation.GetManifest()}, func(name string) bool { return name == "" })
}

// AllManifestDigestsOf returns the manifest digests, in hex, of all stored data that a job
// refers to: its dataset, and its blobs such as starting weights.
func AllManifestDigestsOf(r *api.JobRecord) []string {
	return append(BlobManifestDigestsOf(r), r.DataSet)
}

// mutableDatasetRecord returns the FSM's record of a dataset, and creates the
// record if there is none. The caller may change it in place.
func (c *FSM) mutableDatasetRecord(manifestHex string) *api.DataRecord {
	if c.state.Sets == nil {
		c.state.Sets = map[string]*api.DataRecord{}
	}
	if c.state.Sets[manifestHex] == nil {
		c.state.Sets[manifestHex] = &api.DataRecord{}
	}
	return c.state.Sets[manifestHex]
}

func (c *FSM) committedManifestIndex(manifestDigest []byte) int {
	return slices.IndexFunc(c.state.Manifests, func(m []byte) bool { return bytes.Equal(m, manifestDigest) })
}

func (c *FSM) commitDataset(d *api.DataCommit, nowUnixNanos int64) {
	name := hex.EncodeToString(d.ManifestDigest)
	if c.state.Sets[name].GetDeletions() != d.Deletions {
		return
	}
	if c.committedManifestIndex(d.ManifestDigest) >= 0 {
		// Only a dataset that is read in place may change its external
		// location. A dataset whose shards the replicas store never gets one.
		if r := c.state.Sets[name]; r.GetPlace() != "" {
			r.Place = d.Place
		}
		return
	}
	c.state.Manifests = append(c.state.Manifests, d.ManifestDigest)
	if c.state.Version > 1 {
		r := c.mutableDatasetRecord(name)
		r.Deleted, r.CommittedUnixNanos, r.Place = false, nowUnixNanos, d.Place
	}
}

func (c *FSM) deleteDatasetIfUnused(d *api.DataDelete) {
	needsDataset := func(r *api.JobRecord) bool {
		return slices.Contains(AllManifestDigestsOf(r), d.Manifest) && (d.Policy != nil || !c.isJobDeletableLocked(r))
	}
	if c.state.Sets[d.Manifest].GetDeletions() == d.Deletions && !c.isStaleRetentionPolicy(d.Policy) && !slices.ContainsFunc(c.jobs.all, needsDataset) {
		c.markDatasetDeleted(d.Manifest)
	}
}

func (c *FSM) markDatasetDeleted(manifestHex string) {
	sum, err := hex.DecodeString(manifestHex)
	if i := c.committedManifestIndex(sum); err == nil && i >= 0 {
		c.state.Manifests = slices.Delete(c.state.Manifests, i, i+1)
		r := c.mutableDatasetRecord(manifestHex)
		r.Deleted, r.Place = true, ""
		r.Deletions++
	}
}

// releaseDatasetsOfDeletedJobs runs after jobs have been deleted. It records when those jobs
// last used their datasets, for the retention policy. It also deletes the jobs'
// blobs and cross-validation fold datasets that no remaining job uses.
func (c *FSM) releaseDatasetsOfDeletedJobs(deletedJobs []*api.JobRecord) {
	unused := map[string]bool{}
	for _, r := range deletedJobs {
		set := c.mutableDatasetRecord(r.DataSet)
		set.UsedUnixNanos = max(set.UsedUnixNanos, r.EndedUnixNanos)
		for _, name := range c.manifestsDeletedWithJob(r) {
			unused[name] = true
		}
	}
	for _, r := range c.jobs.all {
		if len(unused) == 0 {
			return
		}
		for _, name := range AllManifestDigestsOf(r) {
			delete(unused, name)
		}
	}
	// Go's random map order is safe in the FSM here, because dropping the
	// datasets in any order gives the same state.
	for name := range unused {
		c.markDatasetDeleted(name)
	}
}
