# Lung-RADS v2022, as far as a nodule's size, texture and course tell. The first row that fits a
# nodule applies. Sizes are [from, below] in mm. lung_rads.py defines the courses.
topic: guideline
name: Lung-RADS
version: v2022
applies_to: screening for lung cancer with low-dose CT
source: American College of Radiology, Lung-RADS v2022 (Christensen 2024, CHEST 165(3), 738-753)
url: https://www.acr.org/Clinical-Resources/Reporting-and-Data-Systems/Lung-Rads
read: second_hand
note: Sizes as in the table of version 1.1 (NCBI Bookshelf NBK568579), which v2022 keeps; the steps down for stable nodules are those of v2022.
unknown:
  - benign calcification or fat (category 1)
  - nodules at the pleura or in an airway, cysts and signs of infection, which have rules of their own
  - other suspicious features, which raise category 3 or 4 to 4X
rows:
  # Compared with earlier scans
  - {when: {texture: solid, course: new, diameter_mm: [0, 4]}, answer: "2", advice: low-dose CT in 12 months}
  - {when: {texture: solid, course: new, diameter_mm: [4, 6]}, answer: "3", advice: low-dose CT in 6 months}
  - {when: {texture: solid, course: new, diameter_mm: [6, 8]}, answer: "4A", advice: low-dose CT in 3 months}
  - {when: {texture: solid, course: new, diameter_mm: [8, .inf]}, answer: "4B", advice: diagnostic work-up}
  - {when: {texture: solid, course: growing, diameter_mm: [0, 8]}, answer: "4A", advice: low-dose CT in 3 months}
  - {when: {texture: solid, course: growing, diameter_mm: [8, .inf]}, answer: "4B", advice: diagnostic work-up}
  - {when: {texture: part-solid, course: new, diameter_mm: [0, 6]}, answer: "3", advice: low-dose CT in 6 months}
  - {when: {texture: part-solid, course: new, solid_part_mm: [0, 4]}, answer: "4A", advice: low-dose CT in 3 months}
  - {when: {texture: part-solid, course: new, solid_part_mm: [4, .inf]}, answer: "4B", advice: diagnostic work-up}
  - {when: {texture: part-solid, course: growing, solid_part_mm: [0, 4]}, answer: "4A", advice: low-dose CT in 3 months}
  - {when: {texture: part-solid, course: growing, solid_part_mm: [4, .inf]}, answer: "4B", advice: diagnostic work-up}
  - {when: {texture: ground glass, course: stable}, answer: "2", advice: low-dose CT in 12 months}
  - {when: {texture: ground glass, course: slowly growing}, answer: "2", advice: low-dose CT in 12 months}
  - {when: {course: stable, earlier_answer: "2"}, answer: "2", advice: low-dose CT in 12 months}
  - {when: {course: stable, earlier_answer: "3", min_stable_days: 180}, answer: "2", advice: low-dose CT in 12 months}
  - {when: {course: stable, earlier_answer: "3"}, answer: "3", advice: low-dose CT in 6 months}
  - {when: {course: stable, earlier_answer: "4A", min_stable_days: 90}, answer: "3", advice: low-dose CT in 6 months}
  - {when: {course: stable, earlier_answer: "4A"}, answer: "4A", advice: low-dose CT in 3 months}
  - {when: {course: stable, earlier_answer: "4B"}, answer: "4B", advice: diagnostic work-up}
  # Slow growth "may be 4B". It ranks like faster growth here, and never above it.
  - {when: {texture: solid, course: slowly growing, diameter_mm: [0, 8]}, answer: "4A", advice: "low-dose CT in 3 months, or a work-up as 4B"}
  - {when: {texture: solid, course: slowly growing, diameter_mm: [8, .inf]}, answer: "4B", advice: diagnostic work-up}
  - {when: {texture: part-solid, course: slowly growing, solid_part_mm: [0, 4]}, answer: "4A", advice: "low-dose CT in 3 months, or a work-up as 4B"}
  - {when: {texture: part-solid, course: slowly growing, solid_part_mm: [4, .inf]}, answer: "4B", advice: diagnostic work-up}
  # By size: at a first scan, and if no row above fits
  - {when: {texture: solid, diameter_mm: [0, 6]}, answer: "2", advice: low-dose CT in 12 months}
  - {when: {texture: solid, diameter_mm: [6, 8]}, answer: "3", advice: low-dose CT in 6 months}
  - {when: {texture: solid, diameter_mm: [8, 15]}, answer: "4A", advice: low-dose CT in 3 months}
  - {when: {texture: solid, diameter_mm: [15, .inf]}, answer: "4B", advice: diagnostic work-up}
  - {when: {texture: part-solid, diameter_mm: [0, 6]}, answer: "2", advice: low-dose CT in 12 months}
  - {when: {texture: part-solid, solid_part_mm: [0, 6]}, answer: "3", advice: low-dose CT in 6 months}
  - {when: {texture: part-solid, solid_part_mm: [6, 8]}, answer: "4A", advice: low-dose CT in 3 months}
  - {when: {texture: part-solid, solid_part_mm: [8, .inf]}, answer: "4B", advice: diagnostic work-up}
  - {when: {texture: ground glass, diameter_mm: [0, 30]}, answer: "2", advice: low-dose CT in 12 months}
  - {when: {texture: ground glass, diameter_mm: [30, .inf]}, answer: "3", advice: low-dose CT in 6 months}
