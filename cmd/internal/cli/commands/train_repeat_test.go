package commands

import (
	"bytes"
	"os"
	"testing"

	"convoy/internal/test/skip"
)

func TestARunRepeatsWithItsOwnCopyOfTheWeights(t *testing.T) {
	skip.Long(t)
	t.Chdir(t.TempDir())
	addPhotos(t, "base", 0, 16, 1, "red", "green")
	addPhotos(t, "task", 100, 116, 1, "red", "green")
	says(t, 0, "train --data base --epochs 1 --out first"+onColours)
	says(t, 0, "train --data base --epochs 1 --seed 2 --out second"+onColours)
	saveFile(t, "latest.safetensors", contentOf(t, "first/model.safetensors"))
	says(t, 0, "train --data task --weights latest.safetensors --epochs 1 --out run")
	repeats := func(line, out string) bool {
		says(t, 0, line+" --out "+out)
		return bytes.Equal(contentOf(t, out+"/model.safetensors"), contentOf(t, "run/model.safetensors"))
	}

	saveFile(t, "latest.safetensors", contentOf(t, "second/model.safetensors"))
	if !repeats("train --job run/job.yaml", "replaced") {
		t.Error("the run's job file has taken the replaced weights")
	}
	if repeats("train --job run/job.yaml --weights latest.safetensors", "named") {
		t.Error("the job ignores the weights that its command names")
	}
	saveFile(t, "copied.yaml", contentOf(t, "run/job.yaml"))
	says(t, 2, "train --job copied.yaml --out copied", "the weights have changed", "--weights")

	must(t, os.WriteFile("latest.safetensors", []byte("no model"), 0o600))
	if !repeats("train --job run/job.yaml", "damaged") {
		t.Error("the run's job file gives another model")
	}
}
