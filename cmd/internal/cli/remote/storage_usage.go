package remote

import (
	"cmp"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"convoy/api"
	"convoy/client"
	"convoy/cmd/internal/cli"
	"convoy/internal/system/failure"
	"convoy/internal/system/host"
	"convoy/internal/text"
	"convoy/internal/text/layout"
	"convoy/internal/text/printable"
)

// This file holds the code shared by the commands that list or delete a cluster's jobs and
// data sets.

func JobUsageCommand(r *Flags) *cobra.Command {
	return listingStorage(r, &api.UsageRequest{}, &cobra.Command{
		Use:   "usage",
		Short: "Show the disk space of jobs, largest first",
		Long: `Lists the disk space that each job uses on a coordinator, and each coordinator's
free space. WEIGHTS is the digest of the manifest of a job's initial weights.
Jobs share these weights, so ` + "`coordinator data list`" + ` shows their size.
FEATURES is the size of a coordinator's feature cache: the outputs of frozen
layers, which are deleted with their data set.`,
		Example: "  coordinator job usage --limit 10",
	})
}

func DataListCommand() *cobra.Command {
	var r Flags
	c := listingStorage(&r, &api.UsageRequest{Sets: true, Compare: true}, &cobra.Command{
		Use:   "list",
		Short: "List the data sets of a cluster, largest first",
		Long: `Lists the data sets that a cluster stores, and the free space of each
coordinator. Rows of the kind "weights" are the starting points of jobs:
pretrained weights, or the state of a continued run. OWN is the space that a row
does not share with any other. A second table lists the sets that share a name,
newest first, with the images that are NEW and REMOVED since the one before.
FEATURES is the size of a coordinator's feature cache: the outputs of frozen
layers, which are deleted with their data set.`,
		Example: "  coordinator data list --addr 10.0.0.5:7070",
	})
	r.Flags(c, client.DefaultTimeout)
	return c
}

// listingStorage makes c print a page of what a cluster stores.
func listingStorage(r *Flags, request *api.UsageRequest, c *cobra.Command) *cobra.Command {
	var o cli.Output
	o.Flag(c)
	c.Flags().Uint32Var(&request.Limit, "limit", 50, "number of rows to show, 1 to 1000")
	c.Flags().Uint32Var(&request.Offset, "offset", 0, "number of rows to skip")
	c.Args = cobra.NoArgs
	c.RunE = func(c *cobra.Command, _ []string) error {
		if request.Limit < 1 || request.Limit > 1000 {
			return failure.Usagef("--limit %d: want 1 to 1000; --offset shows later rows", request.Limit)
		}
		return r.With(func(cl *client.Client) error {
			u, err := cl.Usage(c.Context(), request)
			if err != nil {
				return err
			}
			return o.Show(c, usageOf(u), func(w io.Writer) error { return printUsage(w, request, u) })
		})
	}
	return c
}

func printUsage(w io.Writer, request *api.UsageRequest, u *api.UsageResponse) error {
	out := cli.Printer{To: w, Err: printStored(w, u.Jobs, u.Sets)}
	count, more := text.NumberOf(int(u.Count), "job"), ""
	if request.Sets {
		count = countSets(int(u.Count), int(u.Blobs))
	}
	if next := request.Offset + uint32(len(u.Jobs)+len(u.Sets)); next < u.Count {
		more = fmt.Sprintf("; --offset %d shows the next ones", next)
	}
	out.Printf("%s, %s on each coordinator%s\n\n", count, host.Bytes(u.Bytes), more)
	if out.Err == nil {
		out.Err = printVersions(w, u.Sets)
	}
	rows := [][]string{{"COORDINATOR", "FREE", "DISK", "FEATURES", "PROBLEM"}}
	for _, d := range u.Disks {
		row := []string{d.Replica, "", "", "", printable.Text(d.Problem)}
		if d.Problem == "" {
			row[1], row[2] = host.Bytes(d.Free), host.Bytes(d.Total)
		}
		if d.FeatureBytes != nil {
			row[3] = host.Bytes(*d.FeatureBytes)
		}
		if d.Free < d.MinFree {
			row[4] = "takes no new jobs or data below " + host.Bytes(d.MinFree)
		}
		rows = append(rows, row)
	}
	out.Table(layout.Table{Wrapped: []string{"PROBLEM"}}, rows)
	return out.Err
}

// kinds has the names of the kinds in tables and in JSON.
var kinds = map[api.SetKind]string{api.SetKind_SET_KIND_DATA: "data", api.SetKind_SET_KIND_BLOB: "weights"}

// countSets says how many of all entries are data sets, and how many are blobs.
func countSets(all, blobs int) string {
	sets, weights := text.NumberOf(all-blobs, "data set"), text.NumberOf(blobs, "set")+" of weights"
	switch blobs {
	case 0:
		return sets
	case all:
		return weights
	}
	return sets + " and " + weights
}

// printStored prints a table for each list that is not empty.
func printStored(w io.Writer, jobs []*api.JobUsage, sets []*api.SetUsage) error {
	jobRows := [][]string{{"JOB", "SIZE", "PHASE", "OWNER", "ENDED", "WEIGHTS"}}
	for _, j := range jobs {
		jobRows = append(jobRows, []string{j.Job, host.Bytes(j.Bytes), j.Phase.Name(), printable.Text(j.Owner), cli.TimeCell(w, j.EndedUnixNanos), text.Short(j.Blob)})
	}
	setRows := [][]string{{"DATA", "MANIFEST", "KIND", "SIZE", "OWN", "JOBS", "USED", "NEEDED BY"}}
	for _, s := range sets {
		name := text.If(!s.IsBlob(), s.Name)
		kind := kinds[s.Kind] + cmp.Or(text.If(s.SeveralLabels, ", several labels"), text.If(s.Target != "", ", "+printable.Text(s.Target))) + text.If(s.Unlabelled > 0, fmt.Sprintf(", %d unlabelled", s.Unlabelled))
		kind += text.If(s.Folds > 0, fmt.Sprintf(", %d folds", s.Folds)) + text.If(s.ValidationShare > 0, ", validation") + text.If(s.FoldCopy, ", one fold")
		setRows = append(setRows, []string{
			name, text.Short(s.Manifest), kind, host.Bytes(s.Bytes), host.Bytes(s.OwnBytes), fmt.Sprint(s.Jobs), cli.TimeCell(w, s.UsedUnixNanos), s.NeededBy,
		})
	}
	setRows = withPlaces(setRows, sets)
	for _, rows := range [][][]string{jobRows, setRows} {
		if len(rows) > 1 {
			if err := (&layout.Table{Optional: []string{"ENDED", "USED", "OWN"}}).Print(w, rows); err != nil {
				return err
			}
		}
	}
	return nil
}

// withPlaces adds a column to a table of sets if any of them lies at a place.
func withPlaces(rows [][]string, sets []*api.SetUsage) [][]string {
	if slices.ContainsFunc(sets, func(s *api.SetUsage) bool { return s.Place != "" }) {
		rows[0] = append(rows[0], "PLACE")
		for i, s := range sets {
			rows[i+1] = append(rows[i+1], printable.Text(s.Place))
		}
	}
	return rows
}

type storedJSON struct {
	Jobs  []jobUsageJSON `json:"jobs"`
	Sets  []setUsageJSON `json:"data_sets"`
	Bytes int64          `json:"bytes"`
}

type jobUsageJSON struct {
	Job   string `json:"job"`
	Bytes int64  `json:"bytes"`
	Phase string `json:"phase"`
	Owner string `json:"owner,omitempty"`
	Ended string `json:"ended,omitempty"`
	Blob  string `json:"weights_manifest,omitempty"`
}

type setUsageJSON struct {
	Name     string  `json:"data"`
	Kind     string  `json:"data_kind,omitempty"`
	Manifest string  `json:"manifest"`
	Bytes    int64   `json:"bytes"`
	OwnBytes int64   `json:"own_bytes"`
	Jobs     uint32  `json:"job_count"`
	Used     string  `json:"used,omitempty"`
	NeededBy string  `json:"needed_by,omitempty"`
	Several  bool    `json:"several_labels,omitempty"`
	Examples uint32  `json:"examples,omitempty"`
	Uploaded string  `json:"uploaded,omitempty"`
	Previous string  `json:"previous_manifest,omitempty"`
	Added    *uint32 `json:"new_examples,omitempty"`
	Removed  *uint32 `json:"removed_examples,omitempty"`
	Place    string  `json:"data_place,omitempty"`

	Unlabelled uint32 `json:"unlabelled_examples,omitempty"`
	TargetKind string `json:"target_kind,omitempty"`
}

func storedOf(jobs []*api.JobUsage, sets []*api.SetUsage, bytes int64) storedJSON {
	all := storedJSON{make([]jobUsageJSON, len(jobs)), make([]setUsageJSON, len(sets)), bytes}
	for i, j := range jobs {
		all.Jobs[i] = jobUsageJSON{j.Job, j.Bytes, j.Phase.Name(), j.Owner, text.Instant(j.EndedUnixNanos), j.Blob}
	}
	for i, s := range sets {
		all.Sets[i] = setUsageJSON{
			s.Name, kinds[s.Kind], s.Manifest, s.Bytes, s.OwnBytes, s.Jobs, text.Instant(s.UsedUnixNanos), s.NeededBy, s.SeveralLabels,
			s.Examples, text.Instant(s.UploadedUnixNanos), s.Previous, nil, nil, s.Place, s.Unlabelled, s.Target,
		}
		if s.Change != nil {
			all.Sets[i].Added, all.Sets[i].Removed = &s.Change.Added, &s.Change.Removed
		}
	}
	return all
}

type UsageJSON struct {
	storedJSON
	Count uint32     `json:"total_count"`
	Disks []diskJSON `json:"disks"`
}

type diskJSON struct {
	Coordinator string `json:"replica"`
	Free        int64  `json:"free_bytes"`
	Total       int64  `json:"total_bytes"`
	MinFree     int64  `json:"min_free_bytes"`
	Features    *int64 `json:"feature_bytes,omitempty"`
	Problem     string `json:"problem,omitempty"`
}

func usageOf(u *api.UsageResponse) UsageJSON {
	all := UsageJSON{storedJSON: storedOf(u.Jobs, u.Sets, u.Bytes), Count: u.Count}
	for _, d := range u.Disks {
		all.Disks = append(all.Disks, diskJSON{d.Replica, d.Free, d.Total, d.MinFree, d.FeatureBytes, d.Problem})
	}
	return all
}
