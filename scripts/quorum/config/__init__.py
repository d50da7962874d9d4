"""Every setting, declared once as a typed field.

`study.StudyConfig` is a whole configuration file, and the place to start reading. Nothing in this
package imports torch or pandas, because every dry run loads it.
"""
