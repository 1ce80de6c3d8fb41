# A night judges the whole platform. Without these values, each of its steps would deploy only the parts that fit the
# machine's speed at that moment, and the steps could not be combined. The user's own values come later, and win.
monitoring: {enabled: true}
backup: {enabled: true}
mail: {enabled: true}
storage: {enabled: true}
