package control

import (
	"strings"
	"testing"

	"convoy/api"
	"convoy/digest"
	"convoy/test/toyjob"
)

var predictions, foldCopy = digest.Of([]byte("predictions")), digest.Of([]byte("copy"))

// crossValidation returns a log of a version in which the job a and its two folds run.
func crossValidation(version uint32) *FSM {
	c := newFSM()
	give(c, &api.Entry{Body: &api.Entry_ClusterBegin{ClusterBegin: &api.ClusterBegin{Uid: "u", Version: version}}}, upload(pictures, 0), upload(foldCopy, 0))
	for _, id := range []string{"a-fold1", "a-fold2", "a"} {
		r := toyjob.Recipe(4)
		if r.Data.Manifest = foldCopy.String(); id == "a" {
			r.Data.Manifest, r.Data.Folds = pictures.String(), 2
		}
		give(c, &api.Entry{Body: &api.Entry_JobSubmit{JobSubmit: &api.JobSubmit{Job: id, RequestId: id, Recipe: r.Canonical(), Needs: &api.Needs{}}}})
		give(c, trialSteps(c.Job(id), 3, 1)...)
	}
	return c
}

func resultEntry(deletions uint64) *api.Entry {
	return &api.Entry{Body: &api.Entry_JobCrossValidated{JobCrossValidated: &api.JobCrossValidated{
		Job: "a", Result: &api.CrossValidation{Folds: 2, Manifest: predictions.String()}, Predictions: upload(predictions, deletions).GetDataCommit(),
	}}}
}

var problemEntry = &api.Entry{Body: &api.Entry_JobCrossValidated{JobCrossValidated: &api.JobCrossValidated{Job: "a", Result: &api.CrossValidation{Problem: "diverged"}}}}

// describeFolds names the phases of the jobs, and what else the log has.
func describeFolds(c *FSM) string {
	var words []string
	for _, r := range c.Jobs() {
		words = append(words, r.Phase.Name())
	}
	for _, fact := range []struct {
		word  string
		holds bool
	}{
		{"data", c.Datasets()[pictures].StoredOnQuorum},
		{"copy", c.Datasets()[foldCopy].StoredOnQuorum},
		{"result", c.Datasets()[predictions].StoredOnQuorum},
		{"problem", c.Job("a").GetCrossValidation().GetProblem() != ""},
		{"unevaluated", len(c.JobsAwaitingFoldEvaluation()) > 0},
		{"admissible", c.QueueLen() > 0},
	} {
		if fact.holds {
			words = append(words, fact.word)
		}
	}
	return strings.Join(words, " ")
}

// Each story passes through a snapshot after every entry.
func TestACrossValidationIsOneJob(t *testing.T) {
	type story = []*api.Entry
	trained := func(more ...*api.Entry) story {
		return append(story{finishEntry("a-fold1", 3), finishEntry("a", 3), finishEntry("a-fold2", 3)}, more...)
	}
	all := dropJobs(nil, "a-fold1", "a-fold2", "a")
	for name, c := range map[string]struct {
		version uint32
		story
		want string
	}{
		"pause":                     {CrossValidationLogVersion, story{finishEntry("a-fold1", 3), pauseEntry("a", 0)}, "finished pausing pausing data copy"},
		"resume":                    {CrossValidationLogVersion, story{pauseEntry("a", 0), resumeEntry("a", 1)}, "running running running data copy"},
		"a late pause":              {CrossValidationLogVersion, story{pauseEntry("a", 0), resumeEntry("a", 1), pauseEntry("a", 0)}, "running running running data copy"},
		"pause after its last step": {CrossValidationLogVersion, story{finishEntry("a", 3), pauseEntry("a", 0)}, "pausing pausing paused data copy"},
		"pause at its last step":    {CrossValidationLogVersion, story{pauseEntry("a", 0), finishEntry("a", 3)}, "pausing pausing paused data copy"},
		"cancel":                    {CrossValidationLogVersion, story{finishEntry("a-fold1", 3), finishEntry("a", 3), cancelEntry("a"), resultEntry(0)}, "finished cancelled cancelled data copy"},
		"failure":                   {CrossValidationLogVersion, story{failEntry("a")}, "cancelled cancelled failed data copy"},
		"it waits for its result":   {CrossValidationLogVersion, trained(all, dropPictures(0, nil)), "finished finished queued data copy unevaluated"},
		"a result from before":      {CrossValidationLogVersion, trained(resultEntry(1)), "finished finished queued data copy unevaluated"},
		"it outlasts its data":      {CrossValidationLogVersion, trained(resultEntry(0), dropPictures(0, nil), problemEntry), "finished finished finished copy result"},
		"a problem":                 {CrossValidationLogVersion, trained(problemEntry), "finished finished finished data copy problem"},
		"a problem is not final":    {CrossValidationLogVersion, trained(problemEntry, resultEntry(0)), "finished finished finished data copy result"},
		"deletion":                  {CrossValidationLogVersion, trained(resultEntry(0), all), "data"},

		"an earlier log pauses one job":   {CrossValidationLogVersion - 1, story{pauseEntry("a", 0)}, "running running pausing data copy"},
		"an earlier log keeps the copies": {CrossValidationLogVersion - 1, trained(all), "data copy"},
		"an earlier job gets its result": {
			CrossValidationLogVersion - 1, trained(&api.Entry{Body: &api.Entry_ClusterUpgrade{ClusterUpgrade: &api.ClusterUpgrade{Version: CrossValidationLogVersion}}}, resultEntry(0)),
			"finished finished finished data copy result",
		},
		"an earlier job lacks its result": {CrossValidationLogVersion - 1, trained(), "finished finished finished data copy unevaluated"},
	} {
		log := crossValidation(c.version)
		for i, e := range c.story {
			give(log, e)
			if direct, restored := describeFolds(log), describeFolds(throughSnapshot(t, log)); direct != restored {
				t.Errorf("%s: after entry %d the log has %q, and its snapshot %q", name, i, direct, restored)
			}
		}
		if got := describeFolds(log); got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}
