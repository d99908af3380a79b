package protocol

import (
	"convoy/api"
	"convoy/cluster/state"
	"convoy/internal/numeric/floats"
)

// sendPart sends what is known of a gradient of n floats while workers still compute the
// rest: chunk by chunk from the end. So its transfer overlaps with the arithmetic. write
// writes the floats from low on, and reports false where they are not known yet.
//
// Replicas and workers apply nothing before chunk 0 has brought the row, which is made of
// whole results only. If these turn out to differ, receivers find that the row does not
// fit, and fetch the gradient.
//
// So the leader adds twice: chunk by chunk here, and from whole results for the row. The digest,
// the check for finite values and the comparisons between workers use only whole results.
func (f *fanout) sendPart(row *api.StepRow, n int, to audience, write func(dst []float32, low int) bool) {
	chunks := int(row.Chunks)
	if !f.continues(row) {
		f.giveUp()
		buffer := floats.GetBuffer(n)
		f.queue, f.open = []*state.Gradient{{Row: row, Data: buffer.Floats, Buffer: buffer}}, chunks
		f.begin(to)
	}
	data := f.queue[0].Data
	for f.open > 1 {
		low, high := state.ChunkRange(n, chunks, f.open-1)
		if !write(data[low:high], low) {
			break
		}
		f.open--
	}
	f.push(to)
}

// publishPart sends what is known of the step's gradient.
func (l *leader) publishPart() {
	k := l.m.keeper
	t, n := k.Step(), k.GradientLen(k.Step())
	chunks := state.ChunkCount(n, l.m.cfg.ChunkFloats)
	if chunks < 2 || l.collect.allReduce || t < int(l.m.record.Committed) || l.checks.any() || l.fan.sending() || !l.mayPublish() {
		return
	}
	total, from := l.collect.partly(l.schedule.plan.assigned)
	if total == nil {
		return
	}
	row := &api.StepRow{RecipeHash: l.m.job.Hash[:], Step: uint64(t), Chunks: uint32(chunks)}
	l.fan.sendPart(row, n, l, func(dst []float32, low int) bool {
		return low >= from && k.MeanPart(dst, low, total.write)
	})
}
