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

// A Set is a data set, or stored values that jobs start from. See api.DataRecord.
type Set struct {
	Present         bool   // a majority has it on disk
	Place           string // where it lies; then a majority has only its manifest
	Deletions       uint64
	Committed, Used int64 // Unix nanoseconds; 0 if unknown
}

// Sets returns all sets that were ever committed, by the digests of their manifests.
func (c *FSM) Sets() map[digest.Sum]Set {
	c.mu.Lock()
	defer c.mu.Unlock()
	sets := map[digest.Sum]Set{}
	for name, r := range c.state.Sets {
		if sum, err := digest.Parse(name); err == nil {
			sets[sum] = Set{Place: r.Place, Deletions: r.Deletions, Committed: r.CommittedUnixNanos, Used: r.UsedUnixNanos}
		}
	}
	for _, b := range c.state.Manifests {
		if sum, ok := digest.FromBytes(b); ok {
			set := sets[sum]
			set.Present = true
			sets[sum] = set
		}
	}
	return sets
}

// recipeManifests returns the manifests that a job's recipe names. start and teacher may be "".
func recipeManifests(s *api.JobSubmit) (dataset, startWeights, teacher string) {
	var r job.Recipe
	if json.Unmarshal(s.Recipe, &r) != nil {
		return "", "", ""
	}
	return r.Data.Manifest, r.Stored().Manifest, r.Teacher.Loaded.Manifest
}

// BlobsOf returns the manifests of the blobs that a job needs, or has as its result.
func BlobsOf(r *api.JobRecord) []string {
	return slices.DeleteFunc([]string{r.StartSet, r.TeacherSet, r.CrossValidation.GetManifest()}, func(name string) bool { return name == "" })
}

// SetsOf returns those and the manifest of its data.
func SetsOf(r *api.JobRecord) []string { return append(BlobsOf(r), r.DataSet) }

// mutableDatasetRecord returns a set's record to change.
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
		if r := c.state.Sets[name]; r.GetPlace() != "" { // a stored set stays stored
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
		return slices.Contains(SetsOf(r), d.Manifest) && (d.Policy != nil || !c.isDeletable(r))
	}
	if c.state.Sets[d.Manifest].GetDeletions() == d.Deletions && !c.isStaleRetentionPolicy(d.Policy) && !slices.ContainsFunc(c.jobs.all, needsDataset) {
		c.dropDataset(d.Manifest)
	}
}

func (c *FSM) dropDataset(manifestHex string) {
	sum, err := hex.DecodeString(manifestHex)
	if i := c.committedManifestIndex(sum); err == nil && i >= 0 {
		c.state.Manifests = slices.Delete(c.state.Manifests, i, i+1)
		r := c.mutableDatasetRecord(manifestHex)
		r.Deleted, r.Place = true, ""
		r.Deletions++
	}
}

// releaseDatasets notes when deleted jobs last used their data, and drops the blobs and copies that
// only they used.
func (c *FSM) releaseDatasets(deleted []*api.JobRecord) {
	unused := map[string]bool{}
	for _, r := range deleted {
		set := c.mutableDatasetRecord(r.DataSet)
		set.UsedUnixNanos = max(set.UsedUnixNanos, r.EndedUnixNanos)
		for _, name := range c.manifestsOwnedBy(r) {
			unused[name] = true
		}
	}
	for _, r := range c.jobs.all {
		if len(unused) == 0 {
			return
		}
		for _, name := range SetsOf(r) {
			delete(unused, name)
		}
	}
	for name := range unused { // the result is the same in any order
		c.dropDataset(name)
	}
}
