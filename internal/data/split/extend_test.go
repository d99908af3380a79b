package split

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"convoy/internal/data/dataset"
	"convoy/internal/test/property"
)

// Some images have a role, and take their classes in turn. Each run of perGroup is one group of one class.
type images struct {
	role                        Role
	n, class, classes, perGroup int
}

// extended divides some images as an update does. It returns the roles of each split, and its files.
func extended(t rapid.TB, val int, all ...images) (map[string][]Role, dataset.Set) {
	d := Divider{IgnoreDuplicates: true, Extends: true, LaterVal: val, Roles: map[string][]Role{}}
	d.Groupings = []Grouping{{Given: true, Of: func(file string) string { return file[:strings.Index(file, "/")] }}}
	for k, some := range all {
		for i := range some.n {
			group := i / max(1, some.perGroup)
			class := some.class + group%some.classes
			d.Files.Classes = max(d.Files.Classes, class+1)
			d.Files.Train.Labels = append(d.Files.Train.Labels, int32(class))
			d.Files.Train.Files = append(d.Files.Train.Files, fmt.Sprintf("%d-%d/%d", k, group, i))
			d.Roles[dataset.Train] = append(d.Roles[dataset.Train], some.role)
		}
	}
	err := d.SetTestAside(context.Background(), Aside{Of10000: 1000})
	if err == nil && val > 0 {
		err = d.SetValAside(context.Background(), Aside{Of10000: val})
	}
	if err != nil {
		t.Fatal(err)
	}
	return d.Roles, d.Files
}

func TestExtend(t *testing.T) {
	of := func(role Role, n int) images { return images{role, n, 0, 10, 1} }
	folds, tested := []images{of(Trained, 300)}, []images{of(Trained, 270), of(Tested, 30)}
	both := []images{of(Trained, 240), of(Validated, 30), of(Tested, 30)}
	for name, c := range map[string]struct {
		before      []images
		added       images
		val         int
		test, inVal string // how many of the test split, and of the validation split, are trained, validated, tested and new
	}{
		"one after folds":          {folds, of(Unused, 1), 0, "30 0 0 0", "0 0 0 0"},
		"five after folds":         {folds, of(Unused, 5), 0, "0 0 0 1", "0 0 0 0"},
		"30 after folds":           {folds, of(Unused, 30), 0, "0 0 0 10", "0 0 0 0"},
		"30 beside excluded ones":  {append(slices.Clip(folds), of(Excluded, 90)), of(Unused, 30), 0, "0 0 0 10", "0 0 0 0"},
		"200 after folds":          {folds, of(Unused, 200), 0, "0 0 0 30", "0 0 0 0"},
		"1,000 after folds":        {folds, of(Unused, 1000), 0, "0 0 0 100", "0 0 0 0"},
		"validation after folds":   {folds, of(Unused, 30), 1000, "0 0 0 5", "0 0 0 5"},
		"one":                      {tested, of(Unused, 1), 0, "0 0 30 0", "0 0 0 0"},
		"30":                       {tested, of(Unused, 30), 0, "0 0 30 3", "0 0 0 0"},
		"a new class":              {tested, images{Unused, 4, 10, 1, 1}, 0, "0 0 30 1", "0 0 0 0"},
		"with validation":          {both, of(Unused, 100), 1000, "0 0 30 10", "0 30 0 9"},
		"without validation":       {both, of(Unused, 30), 0, "0 0 30 3", "0 0 0 0"},
		"only validation is new":   {tested, of(Unused, 0), 1000, "0 0 20 0", "0 0 10 0"},
		"a far smaller share":      {[]images{of(Trained, 150), of(Tested, 150)}, of(Unused, 0), 0, "0 0 30 0", "0 0 0 0"},
		"two groups after folds":   {folds, images{Unused, 30, 0, 2, 15}, 0, "34 0 0 0", "0 0 0 0"},
		"three groups after folds": {folds, images{Unused, 30, 0, 2, 10}, 0, "0 0 0 10", "0 0 0 0"},
		"three groups":             {tested, images{Unused, 30, 0, 2, 10}, 0, "0 0 30 0", "0 0 0 0"},
	} {
		roles, _ := extended(t, c.val, append(slices.Clip(c.before), c.added)...)
		count := func(r []Role) string {
			return fmt.Sprint(countOf(r, Trained), countOf(r, Validated), countOf(r, Tested), countOf(r, Unused))
		}
		if test, val := count(roles[dataset.Test]), count(roles[dataset.Val]); test != c.test || val != c.inVal {
			t.Errorf("%s: test %s and validation %s, want %s and %s", name, test, val, c.test, c.inVal)
		}
	}
	_, set := extended(t, 0, images{Trained, 120, 0, 3, 1}, images{Unused, 90, 0, 3, 1}, images{Unused, 70, 3, 1, 1})
	if sizes := ClassSizes(set, dataset.Test); !slices.Equal(sizes, []int{7, 7, 7, 7}) {
		t.Errorf("four classes of one size have %v test images", sizes)
	}
	_, set = extended(t, 0, of(Trained, 300), of(Unused, 30))
	if got := strings.Join(set.Test.Files, " "); got != "1-3/3 1-5/5 1-9/9 1-10/10 1-11/11 1-16/16 1-17/17 1-18/18 1-22/22 1-24/24" {
		t.Errorf("held out %s: runs' job files depend on this choice", got)
	}
}

func TestExtendKeepsSplitsAndTrainsMost(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		classes, perGroup := rapid.IntRange(2, 6).Draw(t, "classes"), rapid.IntRange(1, 4).Draw(t, "group")
		tenth, val := classes*perGroup*rapid.IntRange(1, 5).Draw(t, "tenth"), 1000*rapid.IntRange(0, 1).Draw(t, "validation")
		added := images{Unused, rapid.IntRange(1, 100).Draw(t, "new"), rapid.IntRange(0, classes).Draw(t, "first"), rapid.IntRange(1, 8).Draw(t, "in"), rapid.IntRange(1, 9).Draw(t, "new group")}
		roles, _ := extended(t, val, images{Trained, 8 * tenth, 0, classes, perGroup}, images{Validated, tenth, 0, classes, perGroup}, images{Tested, tenth, 0, classes, perGroup}, added)
		if countOf(roles[dataset.Test], Tested) != tenth || val > 0 && countOf(roles[dataset.Val], Validated) != tenth ||
			countOf(roles[dataset.Train], Trained) != 8*tenth || 2*countOf(roles[dataset.Train], Unused) <= added.n {
			t.Fatalf("roles %v", roles)
		}
	})
}
