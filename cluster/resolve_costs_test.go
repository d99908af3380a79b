package cluster

import (
	"testing"

	"convoy/cluster/resolve"
	"convoy/data/core"
	"convoy/job"
)

func TestCostsFollowTheFeatureCache(t *testing.T) {
	f, err := job.Parse([]byte("data: digits\nmodel: lenet-relu\nepochs: 6\naugment: {shift: 1}\nstages: [{epochs: 2, freeze: backbone, augment: false}, {epochs: 2, freeze: backbone}, {}]"), "job.yaml")
	if err != nil {
		t.Fatal(err)
	}
	_, r, err := resolve.Job(f, core.Digits().Manifest)
	if err != nil {
		t.Fatal(err)
	}
	c := resolve.Costs(r)
	if len(c) != 3 {
		t.Fatalf("%d stages", len(c))
	}
	head, shifted, all := c[0], c[1], c[2]
	if head.Training.Frozen < 10*head.Training.Always || head.Update >= all.Update {
		t.Errorf("the head: %+v", head)
	}
	if shifted.Training.Frozen > 0 || shifted.Evaluation != head.Evaluation {
		t.Errorf("the head on shifted images: %+v", shifted)
	}
	if all.Evaluation.Frozen > 0 || all.Training.Always != 3*(head.Evaluation.Always+head.Evaluation.Frozen) {
		t.Errorf("all layers: %+v", all)
	}
}
