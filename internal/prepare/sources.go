package prepare

import (
	"path/filepath"
	"strings"

	"convoy/data"
	"convoy/internal/formats/rundir"
	"convoy/internal/hub"
	"convoy/internal/prepare/resolve"
	"convoy/internal/system/audience"
	"convoy/job"
)

// This file lists where images and labels come from, for audience.For.

// Sources returns the places of all images that a complete job's outputs can reveal: its own, and those of the
// runs that it continues, updates or learns from.
func Sources(f job.File) []string {
	all := append(SourcesOfSet(f.Data), f.Data.UnlabelledDir)
	for key, from := range map[string]string{"model.weights": f.Weights.From, "teacher.from": f.Teacher.From, "schedule.start": f.Schedule.Start.Run} {
		if from == "" {
			continue
		}
		switch path, missing := findPath(&f, from, key); {
		case missing == nil:
			all = append(all, rundir.DataAround(path)...)
		case MayBeJob(from) && resolve.PinOf(from) == "":
			all = append(all, audience.Unknown)
		case !hub.IsName(from): // the run of the job file has a copy
			all = append(all, rundir.DataAround(f.At(""))...)
		}
	}
	return all
}

// SourcesOfSet returns the places of a data set's images and labels. Built-in and fetched sets are public, and
// have none. Neither has a Source that names no set.
func SourcesOfSet(from job.Source) []string {
	if from.Name == "" && from.Dir == "" {
		return nil
	}
	f := job.Default()
	f.Data = from
	dir := folderOf(f)
	switch {
	case from.Dir == "" && generated(strings.ToLower(from.Name)):
		return nil
	case dir == "": // a cluster stores it
		return []string{audience.Unknown}
	}
	if fetched, found := Fetched(filepath.Base(dir)); found && fetched == dir {
		return nil
	}
	return data.Sources(dir, data.Options{Table: from.Table, Layout: from.Layout})
}
