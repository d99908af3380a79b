package main

import (
	"context"
	"fmt"
	"strings"
)

// mnistJobs has the flags of `train --data mnist` for each subject.
var mnistJobs = map[string]string{
	"default": "--model lenet-relu",
	"tuned":   "--model lenet-relu --normalize dataset --set augment.shift=2 --batch 128 --epochs 12 --lr 0.05 --momentum 0.9 --weight-decay 5e-4 --schedule cosine --set schedule.warmup_epochs=1",
	"lenet":   "--model lenet --set model.init=auto --normalize dataset --batch 64 --epochs 10 --lr 0.1 --momentum 0.9 --clip-norm 0 --schedule cosine --set schedule.warmup_epochs=1",
	"lenet5":  "--job examples/lenet5.yaml",
}

func mnistPart() part {
	return part{
		name: "mnist", page: accuracyPage, subjects: strings.Fields("default tuned lenet lenet5"), measure: mnist,
		columns: append(labels("`train --data mnist` with"), figure("test accuracy, %", "accuracy")),
	}
}

// mnist trains a job with a new seed in each turn.
func mnist(ctx context.Context, m *machine, subject string) ([]row, error) {
	r := newRow("`" + mnistJobs[subject] + "`")
	return []row{r}, m.inTurn(func() error {
		return inScratch(func(dir string) error {
			var t outcome
			command := fmt.Sprintf("%s train --data mnist %s --seed %d --no-progress -o json --out", coordinator, mnistJobs[subject], 1+len(r.Figures["accuracy"]))
			_, err := call(ctx, &t, append(strings.Fields(command), dir)...)
			r.add("accuracy", 100*t.Accuracy)
			return err
		})
	})
}
