package data_test

import (
	"strings"
	"testing"

	"convoy/internal/data/dataset"
)

func TestSplitOf(t *testing.T) {
	for split, names := range map[string]string{
		dataset.Train: "train Train TRAINING train_set trainset seg_train training_set train-images Final_Training TrainingData asl_alphabet_train train2017 images_train",
		dataset.Test:  "test Test tests testing Testing eval evaluation held-out holdout HeldOut hold_out test_set test1 rps-test-set TestImages",
		dataset.Val:   "val valid validation dev Val val_set Validation%20Set valset imagenet_val",
		"":            "cat trained latest contest value develop device training_test retriever validity intestine images trainer",
	} {
		for name := range strings.FieldsSeq(names) {
			if got, _ := dataset.SplitOf(strings.ReplaceAll(name, "%20", " ")); got != split {
				t.Errorf("%s is taken for %q, want %q", name, got, split)
			}
		}
	}
}
