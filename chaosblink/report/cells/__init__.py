"""Words the cells of a fault's row. Their figures and verdicts come from `judgement.impact`."""
