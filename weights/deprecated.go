package weights

import "convoy/data"

// Meet tells the source which data set it was trained on.
//
// Deprecated: use SetManifest.
func (s *Source) Meet(m data.Manifest) { s.SetManifest(m) }
