package scoring

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"convoy/internal/data/core"
	"convoy/job"
)

// classesCalled describes a set by the names of its classes, or by their number.
func classesCalled(name, classes string) core.Manifest {
	m := core.Manifest{Name: name}
	if _, err := fmt.Sscanf(classes, "#%d", &m.Classes); err != nil {
		m.ClassNames = strings.Fields(classes)
		m.Classes = len(m.ClassNames)
	}
	return m
}

func TestMatch(t *testing.T) {
	for _, c := range []struct {
		own, theirs string
		outside     bool // the checkpoint is outside its run
		published   bool
		want        string
	}{
		{own: "apple frog sky", theirs: "frog sky sun", want: `[1 2 -1] left out 1 of the images, because the network does not know their classes: "sun"`},
		{own: "apple frog sky", theirs: "sky", want: "[2] "},
		{own: "Straße caf\u00e9", theirs: "CAFE\u0301 STRASSE", want: "[1 0] "},
		{own: "a A b", theirs: "A B a", want: "[1 2 0] "},
		{own: "Ab aB c", theirs: "ab c", want: "[-1 2] left out"},
		{own: "cat dog", theirs: "cats dogs", want: `It has "cats" (did you mean "cat"?), "dogs" (did you mean "dog"?), and the network has "cat", "dog"`},
		{own: "#12", theirs: "007 10 2", want: "[7 10 2] "},
		{own: "0 1 10 2", theirs: "#3", want: "[0 1 3] "},
		{own: "cat dog", theirs: "#2", want: "[0 1] the classes of new have no names"},
		{own: "#2", theirs: "cat dog", want: "[0 1] the names of the network's classes are not known"},
		{own: "#3", theirs: "cat dog", want: "has none of the network's classes"},
		{own: "cat dog", theirs: "ant bee", outside: true, want: "[0 1] the names of the network's classes are not known"},
		{own: "#12", theirs: "1 10 2", outside: true, published: true, want: "[1 10 2] the network's classes have no names"},
		{own: "#3", theirs: "10 8 9", outside: true, published: true, want: "such as 10 with output 2"},
		{own: "LABEL_0 LABEL_1 LABEL_2", theirs: "2.0 1.0", published: true, want: "[2 1] the"},
		{own: "10 8 9", theirs: "10 8 9", outside: true, want: "[0 1 2] the names"},
		{own: "cat dog", theirs: "cat", outside: true, want: "has 1 classes, the network 2"},
	} {
		own, theirs := classesCalled("old", c.own), classesCalled("new", c.theirs)
		tr := &Network{Recipe: job.Recipe{Data: job.Data{Classes: own.Classes}}, outputs: outputs{names: ClassNamesOf(own)}}
		if c.published {
			tr.Recipe.Data = PublishedData(job.Input{Height: 8, Width: 8}, 3, own.Classes)
		}
		if !c.outside {
			tr.manifest = &own
		}
		found, err := tr.match(theirs)
		got := fmt.Sprint(err)
		if err == nil {
			oneOfEach := labelling{match: found, labels: found.classes, read: slices.Repeat([]int{1}, theirs.Classes)}
			got = fmt.Sprint(found.classes, " ", strings.Join(tr.matchNotes(theirs, oneOfEach).Lines(), "; "))
		}
		if !strings.Contains(got, c.want) || strings.HasSuffix(c.want, "] ") && got != c.want {
			t.Errorf("%s on %s: %s, want %s", c.own, c.theirs, got, c.want)
		}
		if err := tr.SetManifest(theirs); !c.outside && (err != nil || !slices.Equal(tr.ClassNames(), ClassNamesOf(own))) {
			t.Errorf("%s on %s: renamed to %v, %v", c.own, c.theirs, tr.ClassNames(), err)
		}
		if again, _ := tr.match(theirs); !slices.Equal(again.classes, found.classes) || c.outside && err == nil && tr.names[found.classes[0]] != theirs.ClassNames[0] {
			t.Errorf("%s on %s: %v with the names %v", c.own, c.theirs, again.classes, tr.names)
		}
	}
}
