package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// This file measures accuracy against CPU time. A subject is SET/RECIPE. Each run has one thread, and
// counts CPU seconds, so two subjects can be measured at the same time.

// A trainingRecipe is one way to train on a set.
type trainingRecipe struct {
	flags string // of `train`
	torch string // the mode of torch/recipes.py, which then trains in place of Convoy
}

var trainingRecipes = map[string]trainingRecipe{
	"default": {}, "default-32": {flags: "--resize 32"},
	"effort-1": {flags: "--effort 1"}, "effort-2": {flags: "--effort 2"}, "effort-3": {flags: "--effort 3"}, "effort-4": {flags: "--effort 4"},
	"torch-usual-1": {"--effort 1", "usual"}, "torch-same-1": {"--effort 1", "same"},

	"resnet20": {flags: "--optimizer muon --model resnet20"},
	"nin-file": {flags: "--optimizer muon --job examples/cifar-nin.yaml"},
	"six":      {flags: "--optimizer muon --job test/bench/six-convolutions.yaml"},

	"lenet":     {flags: "--optimizer muon --model lenet"},
	"alexnet":   {flags: "--optimizer muon --model alexnet --resize 65"},
	"nin":       {flags: "--optimizer muon --model nin --resize 67"},
	"googlenet": {flags: "--optimizer muon --model googlenet"},
}

// recipesOn returns the subjects of a set.
func recipesOn(set, recipes string) (subjects []string) {
	for name := range strings.FieldsSeq(recipes) {
		subjects = append(subjects, set+"/"+name)
	}
	return subjects
}

func effortPart() part {
	return recipesPart("effort", recipesOn("cifar10", "default effort-1 effort-2 effort-3 effort-4 torch-usual-1 torch-same-1"))
}

// otherSetsPart has data sets that played no part in choosing the recipes of --effort.
func otherSetsPart() part {
	const recipes = " effort-1 effort-3 torch-usual-1 torch-same-1"
	return recipesPart("other-sets", recipesOn("fashion-mnist", "default"+recipes),
		recipesOn("trashnet", "default-32"+recipes), recipesOn("sign-digits", "default-32"+recipes))
}

func muonPart() part {
	return recipesPart("muon", recipesOn("cifar10-quarter", "resnet20 nin-file six effort-1"), recipesOn("fashion-mnist", "lenet alexnet nin googlenet"))
}

func recipesPart(name string, subjects ...[]string) part {
	seeds := column{"seeds", func(r row) string { return fmt.Sprint(len(r.Figures["accuracy"])) }}
	p := part{
		name: name, page: effortPage, measure: trainRecipe,
		columns: append(labels("data set", "program", "recipe"), seeds, figure("test accuracy, %", "accuracy"), figure("CPU seconds", "seconds")),
	}
	for _, some := range subjects {
		p.subjects = append(p.subjects, some...)
	}
	return p
}

// These are the programs of a row.
const byConvoy, byPyTorch = "Convoy", "PyTorch"

const defaultsLabel, usualLabel = "defaults", "usual"

func (t trainingRecipe) row(set string) row {
	quoted := "`" + t.flags + "`"
	switch {
	case t.torch == "usual":
		return newRow(set, byPyTorch, usualLabel+", as long as "+quoted)
	case t.torch != "":
		return newRow(set, byPyTorch, quoted)
	case t.flags == "":
		return newRow(set, byConvoy, defaultsLabel)
	case strings.HasPrefix(t.flags, "--resize"):
		return newRow(set, byConvoy, defaultsLabel+", "+quoted)
	}
	return newRow(set, byConvoy, quoted)
}

// longRun is the CPU time from which a recipe gets only one seed.
const longRun = 10 * time.Minute

var errNoSets = errors.New("name the folder with the data sets of results/effort.md: `make bench SETS=FOLDER`, or --sets")

// trainRecipe trains with a new seed in each turn.
func trainRecipe(ctx context.Context, m *machine, subject string) ([]row, error) {
	if m.sets == "" {
		return nil, errNoSets
	}
	set, name, _ := strings.Cut(subject, "/")
	t := trainingRecipes[name]
	r := t.row(set)
	var result outcome
	for seed := 1; seed <= m.turns && result.took < longRun; seed++ {
		if err := inScratch(func(dir string) error {
			command, err := t.command(ctx, filepath.Join(m.sets, set), dir, seed)
			if err == nil {
				result.took, _, err = timed(ctx, &result, command...)
			}
			return err
		}); err != nil {
			return nil, err
		}
		r.add("accuracy", 100*result.Accuracy)
		r.add("seconds", result.took.Seconds())
	}
	return []row{r}, nil
}

// command returns the command that trains. It may use the empty folder dir.
func (t trainingRecipe) command(ctx context.Context, data, dir string, seed int) ([]string, error) {
	flags := strings.Fields(t.flags)
	if !strings.Contains(t.flags, "--effort") && !strings.Contains(t.flags, "--job") { // a later --model replaces it
		flags = append([]string{"--model", "lenet-relu"}, flags...)
	}
	flags = append(flags, "--pretrained=false", "--data", data, "--seed", fmt.Sprint(seed), "-o", "json")
	if t.torch == "" {
		return append([]string{"env", "GOMAXPROCS=1", coordinator, "train", "--threads", "1", "--no-progress", "--out", dir}, flags...), nil
	}
	var resolved struct{ Recipe json.RawMessage }
	if _, err := call(ctx, &resolved, append([]string{coordinator, "job", "submit", "--dry-run"}, flags...)...); err != nil {
		return nil, err
	}
	path := filepath.Join(dir, "recipe.json")
	return []string{python, "test/bench/torch/recipes.py", t.torch, path, data}, os.WriteFile(path, resolved.Recipe, 0o644)
}
