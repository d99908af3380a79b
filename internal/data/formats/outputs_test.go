package formats

import (
	"fmt"
	"strings"
	"testing"

	"convoy/internal/data/dataset"
	"convoy/internal/lists"
	"convoy/internal/target"
)

func TestLabelsForOutputs(t *testing.T) {
	several := target.Table{Kind: target.Several, Sets: [][]int32{{0}, {0, 1}}}
	for _, c := range []struct {
		names, from string
		table       target.Table
		outputs     int
		want        string // names, the classes of two examples, and Set.Outputs
	}{
		{names: "0 1", outputs: 2, want: "[0 1] [[0] [1]] 0"},
		{names: "1 3", outputs: 4, want: "[0 1 2 3] [[1] [3]] 4"},
		{names: "10 9", outputs: 2, want: "[9 10] [[1] [0]] 2"},
		{names: "10 9", table: several, outputs: 2, want: "[9 10] [[1] [0 1]] 2"},
		{names: "10 9", from: dataset.FolderNames, outputs: 2, want: "[10 9] [[0] [1]] 0"},
		{names: "cat dog", outputs: 3, want: "[cat dog (output 2)] [[0] [1]] 3"},
		{names: "cat dog", outputs: 1, want: "[cat dog] [[0] [1]] 0"},
	} {
		s := dataset.Set{Classes: 2, ClassNames: strings.Fields(c.names), LabelsFrom: c.from, Targets: dataset.Targets{Table: c.table}}
		s.Test.Labels = []int32{0, 1}
		fitOutputs(&s, dataset.Folder, c.outputs)
		classes := lists.Map(s.Test.Labels, func(label int32) []int32 { return s.Targets.ClassesOf(int(label)) })
		if got := fmt.Sprint(s.ClassNames, classes, s.Outputs); got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}
