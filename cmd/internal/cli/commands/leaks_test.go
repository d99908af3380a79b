package commands

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"convoy/internal/test/skip"
)

func TestTrainedImagesDoNotTestLaterRuns(t *testing.T) {
	skip.Long(t)
	t.Chdir(t.TempDir())
	photos := func(dir string, from, to int) {
		for i := from; i < to; i++ {
			glowing(t, fmt.Sprintf("%s/%d/%d.png", dir, i%2, 999-i), 0, 16, uint64(i))
		}
	}
	run := func(flags, wantLeaks string) string {
		t.Helper()
		result, _ := trained(t, strings.Fields("train --threads 1 -o json "+flags)...)
		var leaks string
		for _, c := range result.Cautions {
			if c.IsLeak() {
				leaks += c.Kind
			}
		}
		if leaks != wantLeaks {
			t.Errorf("%s: cautions %q, want %q", flags, leaks, wantLeaks)
		}
		return result.Digest
	}
	const fresh = "--lr 0.01 --batch 16 --epochs 1 --data "
	photos("p", 0, 60)
	run(fresh+"p --out one", "")
	photos("p", 60, 64)
	says(t, 0, "model eval one --data p", "trained on 54 of these 64 images", "On the other 10, the accuracy is")
	two := run(fresh+"p --weights one/model.safetensors --out two", "")
	says(t, 0, "model eval two --data p", "p is the data set that the network was trained on")
	// If a test image of two had trained one, their training images together would be more.
	photos("all", 0, 66)
	says(t, 0, "model eval two --data all", "trained on 58 of these 66 images")
	further := run("--resume one --epochs 2 --data-dir p --out further", "")
	says(t, 0, "model eval further --data all", "trained on 58 of these 66 images")

	if err := errors.Join(os.Rename("one/model.safetensors", "alone.safetensors"), os.RemoveAll("one")); err != nil {
		t.Fatal(err)
	}
	if run("--job two/job.yaml", "") != two || run("--job further/job.yaml", "") != further {
		t.Error("a job file gives another digest without the earlier run")
	}
	run("--resume two --epochs 2", "")
	run(fresh+"p --weights alone.safetensors", "unknown_training")
	photos("own/train", 100, 120)
	photos("own/test", 0, 20)
	run(fresh+"own --weights ./two", "trained_before")
}
