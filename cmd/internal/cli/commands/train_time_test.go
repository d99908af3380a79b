package commands

import (
	"regexp"
	"strings"
	"testing"
)

func TestResultHasTheTotalTime(t *testing.T) {
	amongFiles(t)
	row := regexp.MustCompile(`\ntotal time +\d+[smh]`)
	if out := command(t, strings.Fields("train --model lenet-relu --data set --epochs 1 --threads 1 --out run")...); !row.MatchString(out) {
		t.Errorf("the result has no total time:\n%s", out)
	}
	if out := command(t, "train", "--resume", "run"); row.MatchString(out) {
		t.Errorf("a result that was only read has a total time:\n%s", out)
	}
}
