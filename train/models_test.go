package train_test

import (
	"os"
	"path/filepath"
	"testing"

	"convoy/checkpoint"
	"convoy/digest"
	"convoy/internal/formats/rundir"
	"convoy/train"
)

// A job with a frozen backbone has one digest, whatever its workers keep. With one checkpoint to
// keep, its folder ends with the model once, which is enough to write a lost result again.
func TestFrozenBackbone(t *testing.T) {
	inPhotos(t)
	file := parse(t, "epochs=3", "model.freeze=backbone", "augment.flip=true", "checkpoint.keep=1", "data.validation=0.25")
	first, err := train.Run(t.Context(), file, train.Options{FeatureMemory: -1})
	if err != nil {
		t.Fatal(err)
	}
	for _, o := range []train.Options{{Workers: 3}, {FeatureMemory: 10_000}} {
		if got, err := train.Run(t.Context(), file, o); err != nil || got.Digest != first.Digest {
			t.Errorf("%+v: %+v, %v; want digest %s", o, got, err, first.Digest)
		}
	}
	if err := os.Remove(filepath.Join(first.Dir, rundir.Result)); err != nil {
		t.Fatal(err)
	}
	again, err := train.Resume(t.Context(), first.Dir, train.Options{})
	if err != nil || again.Digest != first.Digest || again.Stored {
		t.Fatalf("without its result: %+v, %v", again, err)
	}
	if left := rundir.ListCheckpoints(rundir.Job(first.Dir, first.Job)); len(left) > 0 {
		t.Errorf("the finished run has the checkpoints %v", left)
	}
	if about, err := checkpoint.About(again.ModelFile); err != nil || about.Digest.String() != first.Digest {
		t.Errorf("the model is %+v, %v", about, err)
	}
	if sum, err := digest.Parse(again.Best.SHA256); err != nil || checkpoint.Verify(again.Best.File, sum) != nil {
		t.Errorf("the best checkpoint %+v is not there: %v", again.Best, err)
	}
}
