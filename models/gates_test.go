package models

import (
	"strings"
	"testing"

	"convoy/job"
	"convoy/nn"
)

func TestGatesRuleOutSomeSettings(t *testing.T) {
	net, err := nn.Build(nn.Chain{nn.SqueezeExcite{Hidden: 2}, nn.Linear{Out: 2}, nn.HardSigmoid{}}, nn.Shape{C: 3, H: 1, W: 1}, nn.Options{})
	if err != nil {
		t.Fatal(err)
	}
	if err := checkSupportsBalancedInit(net); err == nil || !strings.Contains(err.Error(), "without squeeze_excite") {
		t.Errorf("init balanced: %v", err)
	}
	if err := checkFinalActivations(net, job.Recipe{Data: job.Data{Target: job.TargetSeveral}}); err == nil || !strings.Contains(err.Error(), "(hard_sigmoid) does not work") {
		t.Errorf("several labels: %v", err)
	}
}
