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
	c := resolve.StageCosts(r)
	if len(c) != 3 {
		t.Fatalf("%d stages", len(c))
	}
	head, shifted, all := c[0], c[1], c[2]
	if head.Training.FrozenLayerMACs < 10*head.Training.UncacheableMACs || head.UpdateMACs >= all.UpdateMACs {
		t.Errorf("the head: %+v", head)
	}
	if shifted.Training.FrozenLayerMACs > 0 || shifted.Evaluation != head.Evaluation {
		t.Errorf("the head on shifted images: %+v", shifted)
	}
	if all.Evaluation.FrozenLayerMACs > 0 || all.Training.UncacheableMACs != 3*(head.Evaluation.UncacheableMACs+head.Evaluation.FrozenLayerMACs) {
		t.Errorf("all layers: %+v", all)
	}
}
