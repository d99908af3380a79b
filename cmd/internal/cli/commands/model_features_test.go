package commands

import (
	"strings"
	"testing"
)

func TestFeaturesOfAnExample(t *testing.T) {
	amongFiles(t)
	command(t, strings.Fields("train --data set --model lenet-relu --epochs 1 --threads 1 --out run")...)
	const features = "model features run --overwrite -o maps.png "
	wantAll(t, 0, features+"--index 1 --layer 1,4", "layer 1: ReLU; lenet-relu on test example 1 (", "6×28×28", "\nmaps.png: layer 4: ReLU", "16×10×10")
	if first, second := command(t, strings.Fields(features+"--index 0 --layer 4")...), command(t, strings.Fields(features+"--index 1 --layer 4")...); first[strings.Index(first, "values"):] == second[strings.Index(second, "values"):] {
		t.Errorf("two examples have the same maps: %s", first)
	}
	wantAll(t, 0, features+"--data digits --index 9999 --layer 1", "test example 9999")
	wantAll(t, 2, features+"--index 1000 --layer 1", "give 0 to ")
	wantAll(t, 2, features+"--index 0 --layer 1 a.png", "leave out either")
}

func TestHelpOmitsUnusedFlags(t *testing.T) {
	const ofSets = "--sheet --group-pattern --train-from --skip-broken"
	for name, unused := range map[string]string{
		"model serve": ofSets, "model predict": ofSets, "model explain": ofSets, "model export": ofSets + " --bands",
		"model embed": ofSets + " --class-names", "model features": ofSets + " --class-names",
		"cluster up": "--tls --timeout", "cluster restore": "--addr --tls --timeout", "cluster recover": "--addr --tls --timeout",
	} {
		help := command(t, strings.Fields(name+" --help")...)
		for flag := range strings.FieldsSeq(unused) {
			if strings.Contains(help, "      "+flag+" ") {
				t.Errorf("%s lists %s", name, flag)
			}
		}
	}
	wantAll(t, 0, "model serve --help", "      --intensity ", "      --bands ")
	wantAll(t, 0, "model eval --help", "      --sheet ")
	wantAll(t, 0, "cluster status --help", "      --addr ")
}
