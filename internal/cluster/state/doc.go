// Package state holds the training state of one job: its parameters and optimizer slots, the gradients
// that have arrived for the next steps, and the ledger rows that Raft has not committed. Replicas and
// workers use the same code, because both apply the same sequence of gradients.
//
// State t is the state before step t. The ledger row of step t is the leader's record of that step. It has
// the digest of gradient t, and the chain hashes before and after the step. A chain hash is a running hash
// of all earlier gradients, so it identifies a state without the cost of hashing the state.
//
// # Main types
//
//   - TrainState (train_state.go) buffers, verifies and applies gradients. Begin reading at its methods
//     AddChunk, NextGradient and Apply. One goroutine owns it, and it has no clock, network or disk.
//   - Reassembler (reassembler.go) joins the chunks of one sender. In an all-reduce, reduced_chunks.go
//     joins the chunks of many owners. Either buffer costs the memory of one gradient.
//   - Snapshot is a copy of a state. It travels over gRPC (transfer.go) or through a peer-to-peer swarm
//     (transfer_swarm.go).
//   - Job (job.go) is the definition on which all processes of a job agree.
//
// # Why each update is applied exactly once
//
// The bus may lose and reorder messages, and retransmissions and new leaders repeat them.
//
//   - A chunk that arrives twice does not change the buffered floats. Chunks are copied to their offsets,
//     never added, and elements that have already arrived are skipped (Reassembler.AddChunk,
//     rangeAssembler.addRange). A repeated chunk 0 does replace the buffered row, and a sender that uses
//     another number of chunks restarts the reassembly (TrainState.AddChunk).
//   - A gradient that arrives twice is rejected. Apply accepts only gradient t for state t, and advances to
//     t+1 in the same call. From then on, every chunk and row of step t fails with bus.WrongStep
//     (TrainState.checkRecipeAndStep).
//   - No gradient is skipped. Later gradients wait in a buffer, up to MaxBufferedGradients, until the caller
//     has fetched the missing gradient (FetchGradient) or a newer snapshot (FetchState).
//   - No incomplete, damaged or foreign gradient is applied. NextGradient returns a gradient only when all
//     of it has arrived, its digest matches the row, and the row's chain hash matches the local state.
//   - A snapshot replaces the state, the step and the chain hash together (TrainState.Restore). So a process
//     that rolls back and repeats a step applies that gradient to a state that does not contain it.
//
// A worker that waits for the network may begin an update early (early_update.go). It saves the old values
// until the row confirms the gradient, and restores them if the state is read first.
//
// # When the leader or a worker dies
//
// A TrainState does not know who leads. The gradient of a step is deterministic, so it may come from the
// old leader, from a new leader or from a replica. If the leader dies while it sends a gradient, the state
// stays at t until the gradient has been sent again. If a worker has applied a gradient that the new leader
// never received, TrainState.LastGradient still has it, and the worker can send it to that leader.
//
// If a worker dies during an all-reduce, the gradient stays incomplete, and is not applied. The leader's
// next plan restarts the all-reduce, perhaps with other chunk boundaries. Followers and workers keep the
// elements that have already arrived, and the new chunks fill the gaps. The leader has no row to verify
// those elements against, so it discards them (TrainState.DropReducedChunks).
//
// If the local state differs from the leader's, NextGradient returns ErrStateDiffers for the next row, and
// the caller fetches a snapshot. The comments of packages worker and ps/protocol describe both sides of the
// recovery from these faults.
package state
