FROM python:3.13-slim
RUN pip install --no-cache-dir boto3
COPY library.py /
CMD ["python3", "-u", "/library.py"]
