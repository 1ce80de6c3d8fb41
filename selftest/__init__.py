"""What tests the suite itself: planted defects, known failures of real servers, and measurements."""
