"""Words and draws what the judgement has found: the page, the terminal's summary and JUnit."""
