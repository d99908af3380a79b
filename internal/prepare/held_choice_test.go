package prepare

import (
	"fmt"
	"testing"

	"convoy/api"
	"convoy/internal/apitext"
	"convoy/internal/lists"
	"convoy/job"
)

func TestWhichHeldSetANameMeans(t *testing.T) {
	all := HeldSets(apitext.SortSetsByNameThenNewest([]*api.SetUsage{
		{Manifest: "plain", Version: "plain", Name: "cars", Examples: 100, TestExamples: 10},
		{Manifest: "folds", Version: "plain", Name: "cars", Examples: 100, Folds: 3},
		{Manifest: "validated", Version: "plain", Name: "cars", Examples: 100, TestExamples: 10, ValidationShare: 2000},
		{Manifest: "bobs", Name: "cars", Examples: 70, TestExamples: 7, Unreadable: true},
		{Manifest: "fold", Name: "cars-fold-1", Examples: 100, TestExamples: 33, FoldCopy: true},
		{Manifest: "digits", Name: "digits-val", Examples: 100},
		{Manifest: "grown", Name: "pets", Examples: 110, Folds: 3},
		{Manifest: "small", Name: "pets", Examples: 100, TestExamples: 10},
		{Manifest: "corrected", Version: "corrected", Name: "rugs", Examples: 100, Folds: 3},
		{Manifest: "first", Version: "first", Name: "rugs", Examples: 100, TestExamples: 10},
		{Manifest: "secret", Name: "toys", Examples: 100, TestExamples: 10, Unreadable: true},
	}))
	manifests := func(sets HeldSets) string { return fmt.Sprint(lists.Map(sets, (*api.SetUsage).GetManifest)) }
	for d, want := range map[job.Source]string{
		{Name: "cars"}:                   "[plain]",
		{Name: "Cars", Folds: 3}:         "[folds]",
		{Name: "cars", Folds: 5}:         "[folds]",
		{Name: "cars", Validation: 2000}: "[plain]",
		{Name: "validate"}:               "[validated]",
		{Name: "pets"}:                   "[grown small]",
		{Name: "rugs"}:                   "[corrected first]",
		{Name: "toys"}:                   "[secret]",
	} {
		if got := manifests(all.Meant(d)); got != want {
			t.Errorf("%s with %d folds and the validation %v means %s, want %s", d.Name, d.Folds, d.Validation, got, want)
		}
	}
	if got := manifests(all.Offered()); got != "[plain grown small corrected first]" {
		t.Errorf("the offer is %s", got)
	}
	like := HeldSets{all.Like("validated", job.Source{Validation: 2000}), all.Like("validated", job.Source{}), all.Like("first", job.Source{Folds: 2})}
	if got := manifests(like); got != "[validated plain first]" {
		t.Errorf("repeated jobs take %s", got)
	}
}
