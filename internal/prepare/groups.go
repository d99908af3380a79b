package prepare

import (
	"context"
	"path/filepath"

	"convoy/api"
	"convoy/client"
	"convoy/data"
	"convoy/internal/data/core"
	"convoy/internal/formats/rundir"
	"convoy/internal/job/reading"
	"convoy/internal/notice"
	"convoy/internal/runs"
	"convoy/job"
)

// groupsDir returns the folder, in a run's folder, with the groups of a data set.
func groupsDir(d job.Data) string { return filepath.Join(rundir.Data, "groups", d.Manifest) }

// KeepGroups stores in a run's folder which of the job's examples belong together. Its shards do not say that.
func (j Job) KeepGroups(dir string) error {
	return core.WriteGroups(j.Set, filepath.Join(dir, groupsDir(j.Recipe.Data)))
}

// trainedGroups returns the groups that have trained a run, given its set, its job file and its status, which may be nil.
func (o Opener) trainedGroups(ctx context.Context, own earlierSet, f job.File, status *api.JobStatus) (core.TrainedGroups, error) {
	if dir := folderWith(own.near, groupsDir(own.Data)); dir != "" {
		return core.ReadTrainedGroups(filepath.Join(dir, groupsDir(own.Data)), func() (*data.Set, error) { return o.openEarlier(ctx, own) })
	}
	was, counts := reading.Of(f.Data), status.GetCopies()
	named := was.GroupPattern != "" || was.GroupColumn != "" && was.GroupColumn != job.TableNone
	if named || counts.GetGroupedTest() > 0 || own.near == "" && counts.GetTestSplit().GetGroups() != nil {
		return core.UnknownGroups(own.Data.Labelled()), nil
	}
	return nil, nil
}

// keepDoubts remembers those of a set that core.AfterGroups has compared with l. They are void while l has unread
// images, which the set may have too.
func (l *lineage) keepDoubts(set *data.Set) {
	if !l.hasUnreadSet() {
		l.doubts = core.GroupDoubts(set)
	}
}

// GroupsOfRun returns the groups of a run's own set d, which was opened from its shards. A cluster and the
// folders of earlier releases have not stored them, but a pattern finds them again in the file names. lost
// means that only a table has them.
func (o Opener) GroupsOfRun(ctx context.Context, run runs.Run, d job.Data, set *data.Set) (_ core.Groups, lost bool, err error) {
	if _, inCluster := run.Reader().(*client.Client); !inCluster {
		if dir := folderWith(run.ID(), groupsDir(d)); dir != "" {
			groups, err := core.ReadGroups(set, filepath.Join(dir, groupsDir(d)))
			return groups, false, err
		}
	}
	was := reading.Of(o.Like(ctx, run).earlier.data)
	if was.GroupColumn != "" && was.GroupColumn != job.TableNone {
		note := notice.Notef("unknown_groups", "the groups of --group-column are not stored with this job").
			Advise("for their figures, name the folder of %s with --data", d.Name)
		return core.Groups{Notes: notice.List{note}}, true, nil
	}
	groups, err := core.GroupsByPattern(set, was.GroupPattern)
	return groups, false, err
}
