//go:build released

package released

import (
	"fmt"
	"image"
	"path/filepath"
	"strings"
	"testing"

	"convoy/internal/test/datafiles"
	"convoy/internal/test/testenv"
)

// TestGrownSet uploads a further version of a set at each stage of an upgrade. The first releases
// take no patches, and have not indexed what they store. Beside release 1, an upgraded leader takes no job.
func TestGrownSet(t *testing.T) { since(t, 2, live(testGrownSet)) }

func testGrownSet(t *testing.T, old *built) {
	now, r := testenv.BuildPrograms(t), startRolling(t, old, false)
	write(t, r.dir, "grown.yaml", "model:\n  layers: [{type: flatten}, {type: linear, out: 2}]\ndata: {name: grown, dir: grown}\nbatch: 8\nepochs: 1\n")
	images := 0
	grow := func(client string, more int) {
		for range more {
			img := image.NewGray(image.Rect(0, 0, 64, 64))
			img.Pix[0] = byte(images)
			folder := filepath.Join(r.dir, "grown", fmt.Sprint("class", images%2))
			write(t, folder, fmt.Sprint(1000-images, ".png"), string(datafiles.PNG(t, img)))
			images++
		}
		r.command(now, "job", "watch", r.command(client, "job", "submit", "grown.yaml"))
	}
	grow(old.programs, 40)
	grow(now, 1)
	r.upgrade("a")
	r.lead("a")
	grow(now, 1)
	r.upgrade("b")
	r.upgrade("c")
	r.lead("a")
	r.allBack()
	grow(now, 1)
	r.await("three versions with one new example each", func() bool {
		return strings.Count(r.command(now, "data", "list", "-o", "json"), `"new_examples": 1,`) == 3
	})
}
