package train

import (
	"path/filepath"
	"slices"

	"convoy/internal/formats/rundir"
	"convoy/internal/notice"
	"convoy/internal/runs"
)

// A Notice is what was found or decided about a job's data, weights or settings. It has a stable Name, a
// Weight, a Text and perhaps a Remedy, and its String is one line. The weights are "detail", "note", "caution"
// and "grave". The cautions of the result repeat those of the last two, except "no_folder_sync", which is about
// the folder's file system and not about the model.
type Notice = notice.Notice

// tell passes a notice on, unless the session has done that before.
func (s *session) tell(n Notice) {
	if n.Text == "" || !s.seen.First(n) {
		return
	}
	s.told.Add(n)
	switch {
	case s.Notices != nil:
		s.emitting.Lock()
		defer s.emitting.Unlock()
		s.Notices(n)
	case n.Weight.IsCaution():
		s.emit(Warning(n.String()))
	case n.Weight == notice.Note:
		s.emit(Note(n.String()))
	}
}

// noteDevice says immediately why a network has left the device, unless it has said the same before. Any
// goroutine may call it.
func (s *session) noteDevice(message string) {
	s.emitting.Lock()
	isNew := !slices.Contains(s.deviceNotes, message)
	if isNew {
		s.deviceNotes = append(s.deviceNotes, message)
	}
	s.emitting.Unlock()
	if isNew {
		s.emit(Note(message))
	}
}

// deviceNotesSoFar returns the messages of noteDevice.
func (s *session) deviceNotesSoFar() []string {
	s.emitting.Lock()
	defer s.emitting.Unlock()
	return slices.Clone(s.deviceNotes)
}

// keepNotices writes all that was told into the folder, the gravest first.
func (s *session) keepNotices() error {
	return runs.WriteJSONFile(filepath.Join(s.Dir, rundir.Notes), s.told.Sorted())
}
