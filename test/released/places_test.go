//go:build released

package released

import (
	"path/filepath"
	"strings"
	"testing"

	"convoy/internal/test/datafiles"
	"convoy/internal/test/testenv"
	"convoy/job"
)

// TestSetInPlace submits an imported set from an allowed place at each stage of an upgrade. It is
// uploaded until all coordinators have release 4. After that, the released workers can use it in place.
func TestSetInPlace(t *testing.T) { since(t, 3, live(testSetInPlace)) }

func testSetInPlace(t *testing.T, old *built) {
	now, r := testenv.BuildPrograms(t), startRolling(t, old, false)
	write(t, r.dir, "placed.yaml", "model:\n  layers: [{type: flatten}, {type: linear, out: 2}]\nbatch: 8\nepochs: 1\n")
	succeed(t, now, "coordinator", r.dir, "data", "import", datafiles.Write(t, datafiles.NoisyPhotos(60)), "-o", filepath.Join("sets", "noise"))
	upgrade := func(id string) {
		r.args[id] = append(r.args[id], "--data-place", "sets")
		r.upgrade(id)
		r.lead("a")
		r.allBack()
	}
	var uploaded string
	inPlace := func() bool {
		id := r.command(now, "job", "submit", "placed.yaml", "--data", filepath.Join("sets", "noise"))
		r.command(now, "job", "watch", id)
		done, list := r.job(id), r.command(now, "data", "list", "-o", "json")
		if uploaded == "" {
			uploaded = done.Digest
		} else if done.Digest != uploaded {
			t.Errorf("digest %s, want %s", done.Digest, uploaded)
		}
		plan, err := r.client.PlanDataDeletion(t.Context(), []string{manifestOf(t, done.Recipe)})
		must(t, err)
		must(t, r.client.Delete(t.Context(), plan))
		return strings.Contains(list, `"data_place"`)
	}
	before := inPlace()
	upgrade("a")
	during := inPlace()
	upgrade("b")
	upgrade("c")
	if tooEarly := during && old.number < 4; before || tooEarly {
		t.Errorf("the set is read in place before the upgrade (%v) or during it (%v)", before, during)
	}
	r.await("a job that reads in place", inPlace)
}

func manifestOf(t *testing.T, recipe string) string {
	r, err := job.ParseRecipe([]byte(recipe))
	must(t, err)
	return r.Data.Manifest
}
