package remote

import (
	"fmt"
	"io"

	"convoy/api"
	"convoy/cmd/internal/cli"
	"convoy/internal/apitext"
	"convoy/internal/text"
	"convoy/internal/text/layout"
)

// printVersions prints a table of the sets that share their names with others, if there are any.
func printVersions(w io.Writer, sets []*api.SetUsage) error {
	followed := map[string]bool{}
	for _, s := range sets {
		followed[s.Previous] = true
	}
	rows := [][]string{{"VERSION OF", "MANIFEST", "UPLOADED", "EXAMPLES", "NEW", "REMOVED"}}
	for _, s := range apitext.SortSetsByNameThenNewest(sets) {
		if s.Previous == "" && !followed[s.Manifest] {
			continue
		}
		count := func(n uint32) string { return text.If(s.Change != nil, fmt.Sprint(n)) }
		rows = append(rows, []string{
			s.Name, text.Short(s.Manifest), cli.TimeCell(w, s.UploadedUnixNanos), fmt.Sprint(s.Examples), count(s.Change.GetAdded()), count(s.Change.GetRemoved()),
		})
	}
	if len(rows) == 1 {
		return nil
	}
	out := cli.Printer{To: w}
	out.Table(layout.Table{Keys: 2}, rows)
	out.Printf("\n")
	return out.Err
}
