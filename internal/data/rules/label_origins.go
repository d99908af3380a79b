package rules

import (
	"fmt"

	"convoy/internal/data/dataset"
)

// labelsIn says that the labels are in t's columns of some tables.
func (t *labelTable) labelsIn(tables string) string {
	return fmt.Sprintf("the %s %s of %s", dataset.Plural(len(t.Labels), "column", "columns"), t.Labels, tables)
}

// labelOrigins returns the decode.File.LabelFrom of each table's images.
func (l *labelled) labelOrigins() []string {
	origins := make([]string, len(l.tables))
	for i := 0; i < len(origins) && len(origins) > 1; i++ {
		origins[i] = l.tables[i].labelsIn(l.tables[i].path)
	}
	return origins
}

// labelOrigins returns dataset.Set.LabelOrigins.
func (s *listing) labelOrigins() map[string]string {
	origins := map[string]string{}
	for _, f := range s.Files {
		if f.LabelFrom != "" && f.LabelFrom != s.labelsFrom {
			origins[f.Name()] = f.LabelFrom
		}
	}
	return origins
}
