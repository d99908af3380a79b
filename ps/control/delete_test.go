package control

import (
	"bytes"
	"io"
	"testing"

	"google.golang.org/protobuf/proto"

	"convoy/api"
	"convoy/digest"
	"convoy/test/toyjob"
)

var pictures, givenWeights = digest.Of([]byte("pictures")), digest.Of([]byte("weights"))

func upload(sum digest.Sum, deletions uint64) *api.Entry {
	return &api.Entry{Body: &api.Entry_DataCommit{DataCommit: &api.DataCommit{ManifestDigest: sum[:], Deletions: deletions}}}
}

func dropPictures(deletions uint64, policy *api.Retention) *api.Entry {
	return &api.Entry{Body: &api.Entry_DataDelete{DataDelete: &api.DataDelete{Manifest: pictures.String(), Deletions: deletions, Policy: policy}}}
}

func dropJobs(policy *api.Retention, ids ...string) *api.Entry {
	return &api.Entry{Body: &api.Entry_JobDelete{JobDelete: &api.JobDelete{Jobs: ids, Policy: policy}}}
}

func fineTune(id, request string, tags ...string) *api.Entry {
	r := toyjob.Recipe(4)
	r.Data.Manifest, r.Weights.Loaded.Manifest = pictures.String(), givenWeights.String()
	return &api.Entry{Body: &api.Entry_JobSubmit{JobSubmit: &api.JobSubmit{Job: id, RequestId: request, Recipe: r.Canonical(), Tags: tags}}}
}

func sweepOver(id string) *api.Entry {
	return &api.Entry{Body: &api.Entry_SweepPart{SweepPart: &api.SweepPart{
		Sweep: &api.SweepRecord{Sweep: "s", Trials: []*api.Trial{{}}}, Jobs: []*api.JobSubmit{fineTune(id, "sweep").GetJobSubmit()}, Last: true,
	}}}
}

// Each story starts with the ended job a, and passes through a snapshot after every entry.
func TestDeletions(t *testing.T) {
	policy := &api.Retention{MaxJobs: 1}
	type story = []*api.Entry
	for name, c := range map[string]struct {
		story
		jobs              string
		pictures, weights bool
	}{
		"weights go with their last job":  {story{dropJobs(nil, "a", "a")}, "", true, false},
		"an unfinished job keeps all":     {story{fineTune("b", "2"), dropJobs(nil, "a", "b"), dropPictures(0, nil)}, "b", true, true},
		"no id or request returns":        {story{fineTune("b", "2"), dropJobs(nil, "a"), fineTune("a", "3"), fineTune("c", "1")}, "b", true, true},
		"no job without its data":         {story{dropPictures(0, nil), fineTune("b", "2"), sweepOver("c")}, "a", false, true},
		"no job without its weights":      {story{dropJobs(nil, "a"), fineTune("b", "2")}, "", true, false},
		"a commit from before a deletion": {story{dropPictures(0, nil), upload(pictures, 0)}, "a", false, true},
		"a deletion from before a commit": {story{dropPictures(0, nil), upload(pictures, 1), dropPictures(0, nil), sweepOver("b")}, "ab", true, true},
		"retention spares keep and data":  {story{fineTune("b", "2", RetentionKeepTag), cancelEntry("b"), dropJobs(policy, "a", "b"), dropPictures(0, policy)}, "b", true, true},
		"an earlier policy":               {story{dropJobs(&api.Retention{MaxJobs: 2}, "a")}, "a", true, true},
	} {
		f := newFSM()
		give(f, &api.Entry{Body: &api.Entry_ClusterUpgrade{ClusterUpgrade: &api.ClusterUpgrade{Version: MaxLogVersion}}},
			&api.Entry{Body: &api.Entry_Retention{Retention: policy}}, upload(pictures, 0), upload(givenWeights, 0), fineTune("a", "1"), cancelEntry("a"))
		for _, e := range c.story {
			give(f, e)
			var b bytes.Buffer
			whole := &api.Control{} // as the released build reads it
			if writeSnapshot(&b, f.State()) != nil || proto.Unmarshal(b.Bytes(), whole) != nil || !proto.Equal(whole, f.State()) {
				t.Fatalf("%s: the snapshot is not the state", name)
			}
			f = newFSM()
			if err := f.Restore(io.NopCloser(&b)); err != nil {
				t.Fatal(err)
			}
		}
		jobs := ""
		for _, r := range f.Jobs() {
			jobs += r.Submit.Job
		}
		if p, w := f.Datasets()[pictures].StoredOnQuorum, f.Datasets()[givenWeights].StoredOnQuorum; jobs != c.jobs || p != c.pictures || w != c.weights {
			t.Errorf("%s: jobs %q, pictures %t, weights %t; want %q, %t, %t", name, jobs, p, w, c.jobs, c.pictures, c.weights)
		}
	}
}
