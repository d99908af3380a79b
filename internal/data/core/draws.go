package core

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"convoy/internal/data/dataset"
	"convoy/internal/data/shard"
	"convoy/job"
)

// DrawsSplit is the Split of the shards that hold the further draws of a set's training examples: see
// Manifest.Draws. It has draw 1 of all training examples in their order, then draw 2, and so on.
const DrawsSplit = dataset.Draws

// drawIn returns the draw that an epoch trains on. It is 0 in a set without stored draws.
func (m *Manifest) drawIn(epoch int) int { return epoch % max(m.Draws, 1) }

// TrainingPlace returns where the training examples of an epoch are stored. Example i is example first+i of split.
func TrainingPlace(m *Manifest, epoch int) (split string, first int) {
	if draw := m.drawIn(epoch); draw > 0 {
		return DrawsSplit, (draw - 1) * m.Train
	}
	return Train, 0
}

// TrainingIn returns the training examples as an epoch reads them. That is s.Train unless the set has stored draws.
func TrainingIn(s *Set, epoch int) Split {
	if draw := s.Manifest.drawIn(epoch); draw > 0 {
		return s.eachDraw[draw-1]
	}
	return s.Train
}

// StoredExamples returns the number of examples in the shards of all splits, including the further draws.
func StoredExamples(m Manifest) int { return m.counts().All() + m.Len(DrawsSplit) }

// firstShardIn returns the index of the first shard of the draw that an epoch trains on.
func (m *Manifest) firstShardIn(epoch int) int {
	split, first := TrainingPlace(m, epoch)
	return slices.IndexFunc(m.Shards, func(s Shard) bool { return s.Split == split && s.First == first })
}

// cutDraws returns the shards of draw 0, and those of the further draws. It cuts all draws between the same
// examples, so that a window of shards has the same examples in each of them. Photos differ in size between
// the draws, so the largest draw of each example decides how many fit into a shard of target bytes.
func (m Manifest) cutDraws(files dataset.Set, target int) (train, further []shard.Entry) {
	format, sizes := m.format(), slices.Concat(files.Train.Sizes, files.Draws.Sizes)
	largest := slices.Clone(files.Train.Sizes)
	for at, size := range sizes {
		largest[at%m.Train] = max(largest[at%m.Train], size)
	}
	cuts := format.Cut(Train, m.Train, largest, target)
	var all []shard.Entry
	for draw := range m.Draws {
		split, first := TrainingPlace(&m, draw)
		for _, e := range cuts {
			if m.HasPhotos() {
				e.Bytes = format.Cut(split, e.Count, sizes[draw*m.Train+e.First:][:e.Count], math.MaxInt)[0].Bytes
			}
			e.Split, e.First = split, first+e.First
			all = append(all, e)
		}
	}
	return all[:len(cuts)], all[len(cuts):]
}

// checkDraws checks the number of draws, and what they cannot be combined with.
func (m Manifest) checkDraws() error {
	switch {
	case m.Draws == 0:
		return nil
	case m.Draws < 2 || m.Draws > job.MaxDraws:
		return fmt.Errorf("%d draws: want 2 to %d", m.Draws, job.MaxDraws)
	case m.Train > maxExamples/m.Draws:
		return fmt.Errorf("%d draws of %d examples: want at most %d in all", m.Draws, m.Train, maxExamples)
	case m.Unlabelled > 0:
		return errors.New("a set with stored draws has no unlabelled examples")
	}
	return nil
}

// checkDrawShards checks that the shards are as from cutDraws. The caller has checked the order of the
// splits, and that their shards have no gaps.
func (m Manifest) checkDrawShards() error {
	if m.Draws == 0 {
		return nil
	}
	train, first := m.Shards[:trainShards(m)], m.firstShardIn(1)
	for k := range (m.Draws - 1) * len(train) {
		present := first >= 0 && first+k < len(m.Shards) && m.Shards[first+k].Split == DrawsSplit
		if !present || m.Shards[first+k].Count != train[k%len(train)].Count {
			return fmt.Errorf("manifest of %q: want draw %d in shards like those of the training examples", m.Name, 1+k/len(train))
		}
	}
	return nil
}

// furtherDraws returns dataset.Set.Draws for the result of asFiles.
func (s *Set) furtherDraws(ctx context.Context) (dataset.Examples, error) {
	if s.Manifest.Draws == 0 {
		return dataset.Examples{}, nil
	}
	return s.imagesOf(ctx, DrawsSplit, func(int) {})
}
